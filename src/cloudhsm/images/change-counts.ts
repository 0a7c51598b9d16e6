/**
 * Reads and compares the HSMs' counts of their changes to users and keys. A count shows that a new
 * backup is due, or that an HSM was reverted. It is no evidence that a backup has a key.
 */
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { BackupContent } from '../model/backup.ts';
import type { HsmRecord } from '../model/cluster.ts';

/** The number of changes that each HSM has made, by HSM id. An HSM whose count is not known is absent. */
export type ChangeCounts = Readonly<Record<string, number>>;

/** Returns the counts that the hosts have last reported. */
export const reportedChanges = (hsms: readonly HsmRecord[], host: HsmHosts): ChangeCounts =>
  Object.fromEntries(
    hsms.flatMap(({ id }) => host.status(id) ?? []).map((each) => [each.hsmId, each.changes]),
  );

/** Like `reportedChanges`, but first has each active HSM report to all nodes. */
export async function changesOf(hsms: readonly HsmRecord[], host: HsmHosts): Promise<ChangeCounts> {
  const active = hsms.filter(({ id }) => host.state(id) === 'active');
  const answers = await Promise.allSettled(active.map(({ id }) => host.call('describe', { hsmId: id })));
  const fresh = active.flatMap(({ id }, index) => {
    const answer = answers[index];
    return answer?.status === 'fulfilled' ? [[id, answer.value.changes] as const] : [];
  });
  return { ...reportedChanges(hsms, host), ...Object.fromEntries(fresh) };
}

/** Whether the counts are those of a backup. A lower count differs too, because the HSM was reverted. */
export const hasSameChanges = ({ changes }: BackupContent, counts: ChangeCounts): boolean =>
  Object.entries(counts).every(([id, made]) => made === (changes[id] ?? 0));

/** Whether an HSM reports fewer changes than it did earlier, such as for a backup. */
export const wentBack = ({ changes }: Pick<BackupContent, 'changes'>, counts: ChangeCounts): boolean =>
  Object.entries(counts).some(([id, made]) => made < (changes[id] ?? 0));
