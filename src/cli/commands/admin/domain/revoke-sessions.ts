import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { print, printJson } from '../../../terminal/output.ts';

/** Registers `lockholm admin domain revoke-sessions`. */
export function registerRevokeSessions(domain: Command): void {
  const command = domain
    .command('revoke-sessions')
    .description('Revoke the temporary credentials (STS sessions) of all accounts')
    .option('--yes', 'confirm that all clients must get new temporary credentials');
  addServerOptions(command).action(async ({ data, json, yes }) => {
    if (!yes)
      throw new Failure(
        'This ends the temporary credentials of all accounts, and the URLs that were presigned with them.\n' +
          'To confirm, repeat this command with --yes.',
        EXIT_USAGE,
      );
    const { Epoch } = await callOperator(data, 'RevokeSessions', {});
    if (json) printJson({ Epoch });
    else
      print('All sessions have ended. Access keys still work; to see them: lockholm account access-key list');
  });
}
