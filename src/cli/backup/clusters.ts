/** Describes which keys of HSM clusters are in a backup of the server, and which are missing. */
import type { ShownSavedCluster } from '../../services/cloudhsm/operator/saved-clusters.ts';

/** Names the HSM keys that the backup lacks. The text is empty if none are missing. */
export const missingInBackup = (clusters: readonly ShownSavedCluster[] = []): readonly string[] =>
  clusters.flatMap((cluster) => {
    const { ClusterId: id, Elsewhere: isElsewhere } = cluster;
    if (isElsewhere)
      return [
        `HSM cluster ${id} is on another machine, and so are its backups: copy the folder hsm-backups/ of the data folder there.`,
      ];
    return missingOf(cluster);
  });

/** Whether the backup may lack HSM keys. Clusters on another machine are ignored, because they are backed up there. */
export const isIncomplete = (clusters: readonly ShownSavedCluster[] = []): boolean =>
  clusters.some((cluster) => !cluster.Elsewhere && missingOf(cluster).length > 0);

function missingOf(cluster: ShownSavedCluster): readonly string[] {
  const { ClusterId: id, HsmBackupCreated: created, Problem: problem, Changed: changed } = cluster;
  const lines = problem === undefined ? [] : [`The backup of HSM cluster ${id} has a problem: ${problem}`];
  // A cluster that was never activated has no backup and no keys.
  if (created === undefined && (changed || problem !== undefined))
    lines.push(`NO key of HSM cluster ${id} is in this backup.`);
  else if (changed) lines.push(`What changed in HSM cluster ${id} after ${created} is NOT in it.`);
  return [...lines, ...missingKeys(cluster)];
}

/** The maximum number of key ids in a message. */
const NAMED = 5;

/** Returns a line that lists the cluster's KMS keys that are not backed up, or no lines if there are none. */
export function missingKeys(cluster: ShownSavedCluster): readonly string[] {
  const { ClusterId: id, MissingKeys: count, FirstMissingKeys: first } = cluster;
  if (count === 0) return [];
  const named = first.slice(0, NAMED);
  const more =
    count > named.length ? ` and ${count - named.length} more. To see all: lockholm status --json` : '.';
  return [
    `KMS keys whose material is in no backup of HSM cluster ${id} (${count}): ${named.join(', ')}${more}`,
  ];
}

/** Describes what to do with HSM clusters after a restore. */
export const unlockAdvice = (clusters: readonly ShownSavedCluster[] = []): readonly string[] => {
  const restored = clusters.filter((each) => each.HsmBackupId !== undefined && !each.Elsewhere);
  if (restored.length === 0) return [];
  const ids = restored.map(({ ClusterId }) => ClusterId).join(', ');
  return [
    `The HSMs of ${ids} are recreated from their backup. Attended ones wait for their unlock code: ` +
      'lockholm status says which, and the command.',
  ];
};
