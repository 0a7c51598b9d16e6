import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import { restoreCommand } from '../../keys/hsm/client/address.ts';
import type { PendingRestore } from '../../server/backup/restore/pending-restore.ts';
import type { OperatorOutput } from '../../server/platform/service/operator/api.ts';
import { withRequestOptions, writeRequest } from '../custodians/request.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson, quoteForShell } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerPromote(backup: Command): void {
  const command = backup
    .command('promote')
    .description('make a restored server the real one: it starts its HSMs and writes to its repository')
    .option(
      '--up-to-date',
      'declare that no key or right was revoked after the restored time, and resume all accounts',
    );
  addServerOptions(withRequestOptions(command)).action(
    async ({ data, json, upToDate = false, ...options }) => {
      if (await writeRequest(data, 'PromoteServer', { UpToDate: upToDate }, options)) return;
      const promoted = await callOperator(data, 'PromoteServer', { UpToDate: upToDate });
      if (json) printJson(promoted);
      else await showPromoted(promoted, data);
    },
  );
}

/** Prints the result of a promotion, and what is left for the operator and the tenants to do. */
export async function showPromoted(
  { RestoredTo, SuspendedAccounts }: OperatorOutput<'PromoteServer'>,
  data: string,
  hasCustodians = false,
): Promise<void> {
  print(`This server continues from ${RestoredTo}.`);
  print(SuspendedAccounts.length === 0 ? 'All accounts are resumed.' : 'Review and resume each account:');
  for (const id of SuspendedAccounts) {
    const request = hasCustodians
      ? ` --request resume-${id}.json --by NAME --reason 'Reviewed after the restore'`
      : '';
    print(`  lockholm account resume ${id} --data ${quoteForShell(data)}${request}`);
  }
  const { HsmClusters, KeyStores } = await callOperator(data, 'GetStatus', {});
  const waiting = HsmClusters.filter(
    ({ ClusterId, Elsewhere, Start }) =>
      !Elsewhere && Start === 'attended' && KeyStores.some((store) => store.ClusterId === ClusterId),
  );
  if (waiting.length > 0)
    print('The owner of each key store opens its HSMs on this machine, and adds its --profile:');
  for (const { ClusterId, AccountId, Region } of waiting)
    print(`  ${restoreCommand(ClusterId, Region)}  # account ${AccountId}`);
}

/**
 * Follows the condition that nothing was revoked after the restored time. A short time to the disaster does
 * not show that, because a revocation does not wait for a repository that is slow or down.
 */
export const UP_TO_DATE_ADVICE = [
  'To check, search the old server’s log from that time on: it must not contain "acknowledged without a backup".',
  'If it does, or if the log is incomplete, leave out --up-to-date: see "Going back in time" in docs/operate/backup.md.',
];

/**
 * Returns the lines for a shell that promote a restored server. With custodians they write the file
 * `request`, and have it signed. `flags` select the server. Both are quoted already, and `flags` begins with
 * a space.
 */
export function promotionCommands(
  { newestPoint, custodians = [] }: PendingRestore,
  flags: string,
  request: string,
): readonly string[] {
  const promote = `lockholm backup promote${newestPoint === null ? '' : ' --up-to-date'}${flags}`;
  // Nothing has authenticated these names yet.
  const [first, ...others] = custodians.map((name) => quoteForShell(printable(name)));
  if (first === undefined) return [promote];
  const approve = `lockholm custodians approve ${request} --key SSH-KEY`;
  return [
    `${promote} --request ${request} --by ${first} --reason 'Restore from the backup'  # or by ${others.join(', ')}`,
    `${approve}  # the requester, and each approver but the last`,
    `${approve} --run${flags}  # the last approver`,
  ];
}
