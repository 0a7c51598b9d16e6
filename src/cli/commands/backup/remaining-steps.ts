/** Finds what people must still do on a server that was restored and promoted. */

import { homedir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { printable } from '@lockholm/base/text/printable';
import { backupName, OFF_SITE_BACKUP } from '@lockholm/custody-rules/names';
import type { Status } from '@lockholm/operator/operations/get-status';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { commandLine, configuredCommandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import {
  describeSecuring,
  findStepsTarget,
  resumeCommand,
  rotateStolenCommand,
  type StepsTarget,
} from '../../client/recovery-steps.ts';
import { readAsRestored } from '../../installation/outdated-copy.ts';
import { describeLockedKeyStores } from '../../restore/promotion.ts';
import { type ManualStep, manualStep } from '../../restore/step.ts';
import { describeUnfinishedRestore } from '../../restore/stolen-progress.ts';
import { awaitLastCopies, SEARCH_IS_INCOMPLETE } from './last-copy-search.ts';

/** How long HSMs that unlock automatically get to start. */
const HSM_START_MS = 20_000;
const POLL_MS = 500;

export interface RemainingStep extends ManualStep {
  /** Whether the step is not the operator's, or the server cannot tell when it is done. */
  readonly isNotice?: true;
}

export async function findRemainingSteps(data: string): Promise<readonly RemainingStep[]> {
  const status = await callOperator(data, 'GetStatus', {});
  const target = await findStepsTarget(data);
  // Nothing else can be done before the rotation, because the stolen seal could decrypt a new access key.
  if (status.Theft !== undefined && status.Theft.Rotated === undefined)
    return [await stolenSealStep(status, target)];
  const { Restore } = await callOperator(data, 'DescribeRecovery', {});
  return [
    ...accountSteps(status, target),
    ...keyStoreSteps(status),
    ...(await offSiteSteps(status)),
    ...(Restore?.MayLackFacts ? [declarationsStep(data)] : []),
  ];
}

/** Waits up to `limitMs` for the server to tell whether a last copy is left behind. */
export async function findLastCopySteps(data: string, limitMs = 0): Promise<readonly RemainingStep[]> {
  const { Advice } = (await awaitLastCopies(data, limitMs)) ?? { Advice: SEARCH_IS_INCOMPLETE };
  return Advice === undefined ? [] : [manualStep(printable(Advice))];
}

/** Waits briefly for the key stores that need nobody to unlock them. */
export async function awaitAutomaticUnlock(data: string): Promise<void> {
  for (const end = performance.now() + HSM_START_MS; performance.now() < end; await delay(POLL_MS)) {
    const { KeyStores, HsmClusters } = await callOperator(data, 'GetStatus', {});
    const automatic = new Set(
      HsmClusters.flatMap(({ ClusterId, Start }) => (Start === 'manual' ? [] : ClusterId)),
    );
    if (!KeyStores.some(({ ClusterId = '', Problem }) => Problem && automatic.has(ClusterId))) return;
  }
}

const stolenSealStep = async ({ SettingsFile }: Status, target: StepsTarget): Promise<ManualStep> => ({
  finding: 'A compromise is recorded, and the stolen seal is still in use, so the accounts stay suspended.',
  remedy: (
    (await describeUnfinishedRestore(SettingsFile)) ?? [
      'Rotate the seal:',
      `  ${rotateStolenCommand(target)}`,
    ]
  ).join('\n'),
});

/**
 * A backup from before a compromise has no record of that compromise. The server refuses to resume the
 * accounts only after the operator has recorded it again, so that step comes first.
 */
function accountSteps({ Backup, Theft }: Status, target: StepsTarget): readonly ManualStep[] {
  const stolen = new Set(Theft?.UnsecuredAccountIds);
  const { unsecured = [], others = [] } = Object.groupBy(Backup.SuspendedAccounts, (id) =>
    stolen.has(id) ? 'unsecured' : 'others',
  );
  const resume = target.hasCustodians
    ? others.map((id) => resumeCommand(id, target))
    : [configuredCommandLine(target.data, 'recover', '--resume')];
  const review = {
    finding: 'The accounts stay suspended. Resuming an account makes its old access keys work again.',
    remedy: [
      'If an attacker may have them, resume no account, and run:',
      `  ${rotateStolenCommand(target)}`,
      'Otherwise repeat any later revocations (docs/operations/recovery.md#resume-the-accounts), and run:',
      ...resume.map((command) => `  ${command}`),
    ].join('\n'),
  };
  const secure = {
    finding: 'A compromise is recorded, so the following accounts cannot be resumed yet.',
    remedy: describeSecuring(
      unsecured.map((id) => ({ id, isSuspended: true })),
      target,
    ).join('\n'),
  };
  return [...(others.length > 0 ? [review] : []), ...(unsecured.length > 0 ? [secure] : [])];
}

function keyStoreSteps(status: Status): readonly RemainingStep[] {
  const { KeyStores, HsmClusters, SettingsFile } = status;
  const unusable = KeyStores.filter(({ Problem }) => Problem !== undefined);
  if (unusable.length === 0) return [];
  const clusters = new Map(HsmClusters.map((cluster) => [cluster.ClusterId, cluster]));
  const lines = unusable.flatMap(({ CustomKeyStoreName, AccountId, ClusterId = '', Problem, Command }) => {
    const cluster = clusters.get(ClusterId);
    const addresses = cluster?.Hsms.map(({ Address }) => Address).join(', ');
    const place =
      cluster && (cluster.Elsewhere ? `, with HSMs at ${addresses}` : ', with HSMs on this machine');
    const store = printable(`  ${CustomKeyStoreName} of account ${AccountId}${place ?? ''}`);
    // `describeLockedKeyStores` has the commands for these.
    if (cluster?.Start === 'manual' && !cluster.Elsewhere) return [store];
    const where = cluster?.Elsewhere
      ? 'Restart that HSM host. Then, on the machine with the store’s secrets'
      : 'As its owner';
    return [`${store}. ${Problem}`, ...(Command === undefined ? [] : [`    ${where}: ${Command}`])];
  });
  const own: readonly unknown[] = [FIRST_ACCOUNT, readAsRestored(SettingsFile, SettingsFile)?.signInAccount];
  return [
    {
      finding: ['These key stores cannot be used yet:', ...lines].join('\n'),
      remedy: describeLockedKeyStores({ ...status, KeyStores: unusable }).join('\n'),
      ...(!unusable.some(({ AccountId }) => own.includes(AccountId)) && { isNotice: true }),
    },
  ];
}

/** A backup machine pulls a folder with an SSH key, whose line in `authorized_keys` names that folder. */
async function offSiteSteps({ Facts, Backup: { Repository } }: Status): Promise<readonly RemainingStep[]> {
  const isDeclared = Facts.some(
    ({ Fact, About }) => Fact === 'reader' && About.place === backupName(OFF_SITE_BACKUP),
  );
  if (!isDeclared || Repository === undefined) return [];
  if (isBucketUrl(Repository))
    return [
      {
        ...manualStep(
          `Check that the off-site backup pulls from ${Repository}. On the backup machine:`,
          'lockholm doctor',
        ),
        isNotice: true,
      },
    ];
  const file = join(homedir(), '.ssh', 'authorized_keys');
  const lines = (await readFileIfExists(file))?.split('\n') ?? [];
  const namesRepository = (line: string) =>
    [`${Repository}"`, `${Repository}'"`].some((end) => line.includes(end));
  if (lines.some((line) => !line.trimStart().startsWith('#') && namesRepository(line))) return [];
  return [
    manualStep(
      `The off-site backup cannot pull ${Repository}, because ${file} has no key for that. Enroll it again (docs/operations/off-site-backups.md#enroll-again):`,
      'On the backup machine: lockholm init --as off-site-backup --server SERVER --folder FOLDER',
      'On this server: lockholm machine add off-site-backup',
      'On the backup machine: lockholm machine add server',
    ),
  ];
}

const declarationsStep = (data: string): ManualStep =>
  manualStep(
    'The backup may lack later declarations, so no custody answer is "No". lockholm status --details lists the declared facts. Repeat any that are missing, and then confirm them:',
    commandLine({ data }, 'custody', 'declare', '--confirm'),
  );
