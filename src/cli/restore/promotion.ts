/** The commands and advice for *promoting* a restored server, which puts it into production. */

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { PendingRestore } from '@lockholm/backup/restore';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { restoreCommand } from '@lockholm/base/text/hsm-commands';
import { printable } from '@lockholm/base/text/printable';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { filesBeside } from '../installation/layout.ts';
import { readAsRestored } from '../installation/outdated-copy.ts';
import { rootProfileOf } from '../setup/recovery-folder.ts';
import { quoteForShell } from '../terminal/output.ts';
import { secretsFileName } from '../terminal/secrets-file.ts';

/**
 * Returns the shell commands that promote a restored server. If the server requires multi-party approval, the
 * commands write a request and have the approvers (custodians) sign it.
 *
 * @param isUpToDate Whether the server continues the repository that it was restored from.
 * @param flags The flags that select the server, quoted for a shell, with a leading space.
 * @param request The name of the request file, quoted for a shell.
 */
export function promotionCommands(
  { custodians = [] }: PendingRestore,
  isUpToDate: boolean,
  flags: string,
  request: string,
): readonly string[] {
  const promote = `lockholm backup promote${isUpToDate ? ' --up-to-date' : ''}${flags}`;
  // Sanitize the names, because they come from the backup and have not been authenticated yet.
  const [first, ...others] = custodians.map((name) => quoteForShell(printable(name)));
  if (first === undefined) return [promote];
  const approve = `lockholm custodians approve ${request} --key SSH-KEY`;
  return [
    `${promote} --request ${request} --by ${first} --reason 'Restore from the backup'  # or by ${others.join(', ')}`,
    `${approve}  # the requester, and each approver but the last`,
    `${approve} --run${flags}  # the last approver`,
  ];
}

/**
 * Returns the advice for a server that was started with its old repository, but cannot be promoted as up to
 * date. Unlike a changed setting, a second restore also carries the last copies over, and updates the
 * recovery folder. Returns undefined unless `init` has set up a single server with the data folder `data`.
 */
export function describeRepeatedRestore(settingsFile: string | undefined, data: string): string | undefined {
  if (settingsFile === undefined) return undefined;
  const { isSystem, folder, unit } = filesBeside(settingsFile);
  const settings = existsSync(unit) ? readAsRestored(settingsFile, settingsFile) : undefined;
  if (!settings?.recoveryFolder || settings.store !== null || settings.data !== resolve(data))
    return undefined;
  const restore = ['lockholm', 'init', '--restore', settings.recoveryFolder, '--new-backup'];
  const commands = [
    ['mv', '-T', settings.data, `${settings.data}.unpromoted`],
    isSystem ? restore : [...restore, '--folder', folder],
  ];
  return [
    'Without --up-to-date the server needs a new repository. Stop the server, connect the recovery folder, and run:',
    ...commands.map((words) => `  ${words.map(quoteForShell).join(' ')}`),
    'Delete the moved folder when the server works.',
  ].join('\n');
}

/** The text with which a server logs a revocation that its backup lacks. */
export const UNSAVED_CHANGE = 'acknowledged without a backup';

/**
 * Returns advice on how to check that nothing was revoked after the restored time, which `--up-to-date`
 * asserts. A recent recovery point does not prove that, because a revocation does not wait for a repository
 * that is slow or unavailable.
 */
export const upToDateAdvice = (time: number): readonly string[] => [
  `Use --up-to-date only if no key or right was revoked after ${isoTime(time)}, and the old server stays off.`,
  'After an intrusion, never use it, because stolen access keys would work again: see docs/operations/incident-response.md.',
  `Nor use it if the old server’s log from that time on is lost or incomplete, or contains "${UNSAVED_CHANGE}".`,
];

export const MISSING_FACTS =
  'Facts that were declared after this backup ends, or after a later rotation of the seal, are missing. ' +
  'No custody answer is "No" until you have repeated them, and run: lockholm custody declare --confirm';

/** The warning that a restore prints if its state is from before a reported theft. */
export const PREDATES_THEFT =
  'This state is from before a reported theft, so it has the stolen seal and access keys. The promotion records the theft again, and no account can be resumed until it is secured: see docs/operations/incident-response.md.';

/**
 * Returns the commands with which the owners of custom key stores unlock their restored HSMs. Lists only the
 * HSM clusters on this machine that need a manual unlock.
 */
export function describeLockedKeyStores({
  HsmClusters,
  KeyStores,
  SettingsFile,
}: OperatorOutput<'GetStatus'>): readonly string[] {
  const settings = SettingsFile ? readAsRestored(SettingsFile, SettingsFile) : undefined;
  const folder = settings?.recoveryFolder ?? 'RECOVERY-FOLDER';
  const waiting = HsmClusters.filter(
    ({ ClusterId, Elsewhere, Start }) =>
      !Elsewhere && Start === 'manual' && KeyStores.some((store) => store.ClusterId === ClusterId),
  );
  const [ofOperator, ofOwners]: [string[], string[]] = [[], []];
  for (const { ClusterId, AccountId, Region, HasSecretsInRecoveryFolder } of waiting) {
    const file = join(folder, secretsFileName(ClusterId));
    const secrets = HasSecretsInRecoveryFolder || existsSync(file) ? quoteForShell(file) : undefined;
    const command = `  ${restoreCommand(ClusterId, Region)} --secrets ${secrets ?? 'FOLDER'}`;
    if (secrets !== undefined && (AccountId === FIRST_ACCOUNT || AccountId === settings?.signInAccount))
      ofOperator.push(`${command} --profile ${rootProfileOf(AccountId)}`);
    else ofOwners.push(`${command}  # account ${AccountId}`);
  }
  const useCredentials = `  export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(join(folder, 'credentials'))}`;
  const section = (lines: readonly string[], ...head: readonly string[]) =>
    lines.length === 0 ? [] : [...head, ...lines];
  return [
    ...section(
      ofOperator,
      'To unlock your key stores, run this with the recovery folder connected:',
      useCredentials,
    ),
    ...section(
      ofOwners,
      'The owner of each key store runs this on this machine, with its own --profile and its secrets:',
    ),
  ];
}
