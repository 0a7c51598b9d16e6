/** Completes and formats the list of problems of `lockholm status`. */

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { counted } from '@lockholm/base/text/counted';
import type { Status } from '@lockholm/operator/operations/get-status';
import type { Settings } from '@lockholm/settings/settings';
import { saveStep } from '../../client/seal-state.ts';
import { findOutdatedCopies } from '../../doctor/recovery-copies.ts';
import { findSharedDisks } from '../../installation/shared-disks.ts';
import { rootProfileOf, SETTINGS_COPY } from '../../setup/recovery-folder.ts';
import { EXIT_FAILURE, Failure } from '../../terminal/failure.ts';
import { quoteForShell } from '../../terminal/output.ts';

type Problem = Status['Problems'][number];

/** With `--data`, the settings may be those of another server. */
const isOfServer = ({ Seal, SealState }: Status, settings: Settings): boolean =>
  settings.keyHost === null ? settings.seal === Seal.Path : SealState.KeyHost !== undefined;

/** Returns the problems of the recovery folder and of the disks, which the server cannot see. */
export function findRecoveryProblems(
  status: Status,
  settings: Settings,
  settingsFile: string | undefined,
): readonly Problem[] {
  if (!isOfServer(status, settings)) return [];
  const file = settingsFile && resolve(settingsFile);
  return [...findSingleDisk(settings, file), ...describeOutdatedCopies(settings, file, status)];
}

function findSingleDisk(settings: Settings, file: string | undefined): readonly Problem[] {
  const { recoveryFolder } = settings;
  if (recoveryFolder === null) return [];
  // The mount point of a disconnected folder is on another disk than the folder.
  const isConnected = existsSync(join(recoveryFolder, SETTINGS_COPY));
  const accept = `lockholm admin set allow-single-disk=yes --reload${file ? ` --config ${quoteForShell(file)}` : ''}`;
  return findSharedDisks(isConnected ? settings : { ...settings, recoveryFolder: null }).map(({ text }) => ({
    Kind: 'SingleDisk',
    Alert: 'SingleDisk',
    Level: 'warning',
    Summary: 'The loss or theft of one disk could destroy or reveal the data.',
    Detail: text,
    Advice: `\`lockholm doctor\` shows how to move the folder. To accept the risk on a test server, run \`${accept}\`.`,
  }));
}

function describeOutdatedCopies(
  settings: Settings,
  file: string | undefined,
  { HsmClusters, SealState }: Status,
): readonly Problem[] {
  const details = [
    // The server knows this even while the folder is in its safe.
    ...(SealState.IsSavedElsewhere
      ? [`The seal is saved only in another place, so ${saveStep(SealState, settings.data)}`]
      : []),
    ...findOutdatedCopies(settings, file, HsmClusters).map(
      ({ Detail, Command }) => `${Detail} Run: ${Command}`,
    ),
  ];
  return details.map((Detail) => ({
    Kind: 'RecoveryFolderOutdated',
    Alert: 'RecoveryFolderOutdated',
    Level: 'warning',
    Summary: 'If this machine is lost, a restore from the recovery folder may fail.',
    Detail,
    Advice: 'Update the folder before you disconnect it.',
  }));
}

/**
 * Says how to get the credentials for the command that unlocks the operator's own HSMs. A server with a
 * recovery folder has none in its data folder. HSMs on a tenant's host are not unlocked from here.
 */
export function unlockText(status: Status, settings: Settings): readonly string[] {
  const { recoveryFolder: folder, signInAccount } = settings;
  const isLocked = status.Problems.some(({ Kind }) => Kind === 'HsmsLocked');
  if (!isLocked || folder === null || !isOfServer(status, settings)) return [];
  const locked = status.HsmClusters.filter(
    ({ Hsms, TenantHosts }) => TenantHosts.length === 0 && Hsms.some(({ State }) => State === 'locked'),
  );
  const owners = new Set(locked.map(({ AccountId }) => AccountId));
  const accounts = [...owners].filter((id) => id === FIRST_ACCOUNT || id === signInAccount);
  if (accounts.length === 0) return [];
  const file = quoteForShell(join(folder, 'credentials'));
  return [
    'The command needs credentials of the account, and the secrets file of the HSMs.',
    'Connect the disk of the recovery folder, and run this first:',
    ...accounts.map(
      (id) =>
        `  export AWS_SHARED_CREDENTIALS_FILE=${file} AWS_PROFILE=${rootProfileOf(id)}  # account ${id}`,
    ),
    'Without that disk, add --profile with an administrator’s profile, and --secrets with your copy of the file.',
  ];
}

const nameOf = ({ Kind, Alert }: Problem): string => (Alert === Kind ? Kind : `${Alert}/${Kind}`);

/** Returns the lines of the problems, with the advice once for each kind, and then those of the notices. */
export function problemsText({
  Problems,
  Notices = [],
  Theft,
}: Pick<Status, 'Problems' | 'Notices' | 'Theft'>): readonly string[] {
  const lines = [
    ...Problems.flatMap((problem, i) => {
      const { Kind, Level, Detail, Summary, Advice } = problem;
      const sentences = Problems[i + 1]?.Kind === Kind ? [] : `${Summary} ${Advice}`.split(/(?<=\.) /);
      return [`${nameOf(problem)} (${Level}): ${Detail}`, ...sentences.map((sentence) => `  ${sentence}`)];
    }),
    ...Notices.map((notice) => `${nameOf(notice)} (notice, for its owner): ${notice.Detail}`),
  ];
  return lines.length > 0 ? lines : [Theft?.UnsecuredAccounts ? 'none besides the theft' : 'none'];
}

const isCritical = ({ Level }: Problem): boolean => Level !== 'warning';

/** Returns the first line of the status. */
export function verdictOf(problems: readonly Problem[], hasOpenTheft = false): string {
  const critical = problems.filter(isCritical).length + Number(hasOpenTheft);
  const warnings = counted(problems.filter((problem) => !isCritical(problem)).length, 'warning', 'warnings');
  if (critical > 0)
    return `CRITICAL: ${counted(critical, 'critical problem', 'critical problems')} and ${warnings}`;
  return problems.length > 0 ? `WARNING: ${warnings}` : 'OK: no problems';
}

/** Sets the exit code for a critical problem. With `isStrict`, it throws Failure for any problem. */
export function applyExitCode(problems: readonly Problem[], isStrict: boolean | undefined): void {
  if (problems.some(isCritical)) process.exitCode = EXIT_FAILURE;
  const kinds = new Set(problems.map(({ Kind }) => Kind));
  if (isStrict && kinds.size > 0) throw new Failure(`The server needs attention: ${[...kinds].join(', ')}.`);
}

/** Names what the status could not check. */
export const uncheckedText = (status: Status, settings: Settings): readonly string[] =>
  settings.recoveryFolder !== null &&
  isOfServer(status, settings) &&
  !existsSync(join(settings.recoveryFolder, SETTINGS_COPY))
    ? [`the recovery folder ${settings.recoveryFolder}, which is not connected`]
    : [];
