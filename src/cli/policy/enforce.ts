import type { Command } from 'commander';
import type { EnforcedPolicies } from '../../services/kms/operator/enforce-policies.ts';
import { Failure } from '../failure.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson, printTable } from '../output.ts';
import { addServerOptions } from '../program.ts';

interface Options {
  readonly data: string;
  readonly json?: boolean;
  readonly yes?: boolean;
}

export function registerEnforce(policy: Command): void {
  const command = policy
    .command('enforce')
    .description("apply policies to the accounts' root users too, in a data folder from version 0.1")
    .option('--yes', 'proceed even if some keys will then refuse their root user');
  addServerOptions(command).action(async ({ data, json, yes = false }: Options) => {
    const result = await callOperator(data, 'EnforcePolicies', { Accept: yes });
    if (json) printJson(result);
    else show(result);
    if (!result.Enforced)
      throw new Failure(
        'Nothing was changed. Put other policies on these keys, or run the command again with --yes.',
      );
  });
}

function show({ Enforced, WereEnforced, Refusing }: EnforcedPolicies): void {
  if (Refusing.length > 0) {
    print(`Keys whose policy refuses the root user of their account:\n`);
    printTable(
      ['KEY', 'REFUSED'],
      Refusing.map(({ KeyArn, Actions }) => [KeyArn, Actions.join(' ')]),
    );
  }
  if (WereEnforced) print('Policies already apply to root users.');
  else if (Enforced) print('Policies now apply to root users.');
}
