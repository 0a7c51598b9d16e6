import type { Command } from 'commander';
import { registerDecide } from './policy/decide.ts';
import { registerExplain } from './policy/explain.ts';
import { registerRemoveStatement } from './policy/remove-statement.ts';
import { registerReset } from './policy/reset.ts';
import { registerWhoCan } from './policy/who-can.ts';

/** Registers `lockholm policy` and its subcommands. */
export function registerPolicy(program: Command): void {
  const policy = program
    .command('policy')
    .summary('Explain and test key, bucket and IAM policies')
    .description(
      'Explain why a request was denied, list who has access to a resource, and test or repair policies. To edit policies, use the AWS CLI or the web console.',
    );
  registerWhoCan(policy);
  registerExplain(policy);
  registerRemoveStatement(policy);
  registerReset(policy);
  registerDecide(policy);
}
