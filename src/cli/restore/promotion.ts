/** The advice that goes with the *promotion* of a restored server, which puts it into production. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { PendingRestore } from '@lockholm/backup/restore';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { restoreCommand } from '@lockholm/base/text/hsm-commands';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { readAsRestored } from '../installation/outdated-copy.ts';
import { rootProfileOf } from '../setup/recovery-folder.ts';
import { quoteForShell } from '../terminal/output.ts';
import { secretsFileName } from '../terminal/secrets-file.ts';

/** The warning that a restore prints if its state is from before a reported theft. */
const PREDATES_THEFT =
  'This state is from before a reported theft, so it has the stolen seal and access keys. The promotion records the theft again, and no account can be resumed until it is secured: see docs/operations/incident-response.md.';

/** Returns the warnings for a restore to an earlier state. */
export const rollbackWarnings = ({ newestPoint, predatesTheft }: PendingRestore): readonly string[] => [
  ...(newestPoint === null
    ? [
        'This went back in time: revoked access and destroyed keys are back, and later keys and locks are gone.',
      ]
    : []),
  ...(predatesTheft ? [PREDATES_THEFT] : []),
];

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

/**
 * Whether the server cannot continue the backup that it was restored from. That is so for a copy or an
 * on-demand backup, and for a state from before a theft, a rotation of the seal or damage to the repository.
 */
export const needsNewRepository = ({ newestPoint, mayLackFacts }: PendingRestore): boolean =>
  newestPoint === null && mayLackFacts === true;
