/**
 * `lockholm seal rotate`: replaces the root key and the server's internal keys, and waits for the rotation to
 * finish. With `--stolen`, it also records a compromise, and prints the steps that secure each account.
 */

import type { SealState } from '@lockholm/keys/seal/state';
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { commandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import { describeSecuring, findStepsTarget } from '../../client/recovery-steps.ts';
import { waitForRenewal, waitUntilServing } from '../../client/seal-rotation.ts';
import { addServerOptions } from '../../program/program.ts';
import { describeUnfinishedRestore } from '../../restore/stolen-progress.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printNotice } from '../../terminal/output.ts';
import { withSaveOption } from './destination.ts';
import { permitForServer, withPermitOption } from './permit-option.ts';
import { prepareSaving, type SaveSeal } from './save.ts';
import { finishChange } from './show.ts';

const STOLEN_WARNING = 'Connections to volumes end, and every account is notified. That cannot be undone.\n';
const AFTER_THEFT =
  'The theft is recorded. The attacker still has all access keys and your own KMS keys. Contact your tenants, because the server only writes to their logs.\n' +
  'The attacker also has the pre-shared keys of any HSM hosts, and could erase their HSMs. Replace those keys: docs/deployment/seal-and-auto-unseal.md#respond-to-a-stolen-seal\n' +
  'For what remains to be done: lockholm custody report';
const afterRoutine = (data: string): string =>
  `An old copy still has all access keys and your own KMS keys. If one may be in other hands: ${commandLine({ data }, 'seal', 'rotate', '--stolen')}`;

export function registerRotate(seal: Command): void {
  const command = seal
    .command('rotate')
    .summary('Rotate the root key and the server’s internal keys')
    .description(
      'Rotate the root key and the server’s internal keys. This replaces the root, domain, row and session keys. An old copy of the seal and data cannot decrypt secrets that are created afterwards.',
    )
    .option(
      '--stolen',
      'record that the seal and a backup may have been stolen, notify every account in its audit log, and list the remaining steps',
    )
    .option(
      '--leave-last-copies',
      'rotate even if a backup in a bucket has the last copy of HSM keys, volumes or objects, which then need the earlier seal',
    )
    .option('--yes', 'confirm that the server will pause, and that all STS sessions will end')
    .addHelpText(
      'after',
      '\nExit code 3: the new seal is not saved or, with --stolen, stolen credentials still work in active accounts.',
    );
  addServerOptions(withSaveOption(withPermitOption(withRequestOptions(command)))).action(async (options) => {
    const { data, json, yes } = options;
    if (options.permit) return permitForServer(data, { change: 'rotate' });
    const input = {
      ...(options.stolen && { Stolen: true }),
      ...(options.leaveLastCopies && { LeaveLastCopies: true }),
    };
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'RotateSeal', input, options)) return;
    if (!yes)
      throw new Failure(
        'The server serves no requests while it rotates, all STS sessions and import tokens end, and unencrypted volumes get\n' +
          'new connection keys.\n' +
          `${options.stolen ? STOLEN_WARNING : ''}To confirm, repeat this command with --yes.`,
        EXIT_USAGE,
      );
    const save = await prepareSaving(options, options.stolen);
    await followRotation(await callOperator(data, 'RotateSeal', input), data, input, save, json);
  });
}

/**
 * Shows the outcome of `RotateSeal`. It waits for a single server to finish rotating. A node of a
 * high-availability cluster only writes the new seal to a file (`Next`), so there is nothing to wait for.
 */
export async function followRotation(
  state: SealState,
  data: string,
  { Stolen, LeaveLastCopies }: { readonly Stolen?: unknown; readonly LeaveLastCopies?: unknown },
  save: SaveSeal,
  json = false,
): Promise<void> {
  if (state.Next === undefined) await finishRotation(data, save, json);
  else await finishChange(state, data, save, json);
  if (!json) print(Stolen ? AFTER_THEFT : afterRoutine(data));
  if (LeaveLastCopies)
    printNotice(
      `Keep the earlier seal until no last copy needs it. To carry those over, see: ${commandLine({ data }, 'status')}`,
    );
  if (Stolen) await showUnsecuredAccounts(data, state, json ? printNotice : print);
}

/** Prints the steps that secure each account. The exit code is 3 if any unsecured account is still active. */
async function showUnsecuredAccounts(data: string, { Next }: SealState, show: typeof print): Promise<void> {
  const { Theft, Backup, SettingsFile } = await callOperator(data, 'GetStatus', {});
  if (Theft === undefined)
    throw new Failure(
      'The accounts cannot be listed, because the database is damaged. Assume that stolen credentials still work: ' +
        'run lockholm status, and then lockholm account secure in each account.',
      EXIT_INCOMPLETE,
    );
  const suspended = new Set(Backup.SuspendedAccounts);
  const accounts = Theft.UnsecuredAccountIds.map((id) => ({ id, isSuspended: suspended.has(id) }));
  if (accounts.some(({ isSuspended }) => !isSuspended)) process.exitCode = EXIT_INCOMPLETE;
  const order =
    Next === undefined ? [] : ['The following steps work only after the rotation is complete on all nodes.'];
  const steps =
    (await describeUnfinishedRestore(SettingsFile)) ??
    describeSecuring(accounts, await findStepsTarget(data));
  show(['', ...order, ...steps].join('\n'));
}

async function finishRotation(data: string, save: SaveSeal, json: boolean): Promise<void> {
  printNotice(
    'The server is rotating its seal, and the server log shows the progress. After a crash it resumes at the next start.',
  );
  const { SealState: state } = await waitUntilServing(data);
  await finishChange(state, data, save, json);
  await waitForRenewal(data);
  if (json) return;
  print('\nAn old copy of seal and data cannot decrypt secrets that are created from now on.');
  for (const { Id } of state.Slots.filter(({ Fixed }) => Fixed))
    print(
      `But the key of the slot ${Id} can also unseal the new seal. If others may have it: change it, add the slot again, and rotate.`,
    );
}
