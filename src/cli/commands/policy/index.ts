import type { Command } from 'commander';
import { registerDecide } from './decide.ts';
import { registerExplain } from './explain.ts';
import { registerRemoveStatement } from './remove-statement.ts';
import { registerReset } from './reset.ts';
import { registerWhoCan } from './who-can.ts';

/** Registers `lockholm policy` and its subcommands. */
export function registerPolicy(program: Command): void {
  const policy = program
    .command('policy')
    .description(
      'Explain why a request was denied, list who has access to a resource, and test or repair policies. To edit policies, use the AWS CLI or the web console.',
    );
  registerWhoCan(policy);
  registerExplain(policy);
  registerRemoveStatement(policy);
  registerReset(policy);
  registerDecide(policy);
}
