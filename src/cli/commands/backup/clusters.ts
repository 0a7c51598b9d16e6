/** Describes the KMS keys whose material is missing from the backups of an HSM cluster. */
import type { ShownSavedCluster } from '@lockholm/cloudhsm/operator/saved-clusters';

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
