/** Completes and formats the list of problems of `lockholm status`. */

import { resolve } from 'node:path';
import type { Status } from '@lockholm/operator/operations/get-status';
import type { Settings } from '@lockholm/settings/settings';
import { findMissedRotation, findOutdatedCopies } from '../../doctor/recovery-copies.ts';

type Problem = Status['Problems'][number];

/** Returns the problems of the recovery folder, which the server cannot see. */
export async function findRecoveryProblems(
  { Seal, SealState, HsmClusters }: Status,
  settings: Settings,
  settingsFile: string | undefined,
): Promise<readonly Problem[]> {
  // With `--data`, the settings may be those of another server.
  const isOfServer =
    settings.keyHost === null ? settings.seal === Seal.Path : SealState.KeyHost !== undefined;
  if (!isOfServer) return [];
  const file = settingsFile && resolve(settingsFile);
  const missed = await findMissedRotation(settings, SealState.Generation);
  const findings = [...(missed ? [missed] : []), ...findOutdatedCopies(settings, file, HsmClusters)];
  return findings.map(({ Detail, Command }) => ({
    Kind: 'RecoveryFolderOutdated',
    Alert: 'RecoveryFolderOutdated',
    Level: 'warning',
    Summary: 'If this machine is lost, a restore from the recovery folder may fail.',
    Detail: `${Detail} Run: ${Command}`,
    Advice: 'Update the folder before you disconnect it.',
  }));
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
