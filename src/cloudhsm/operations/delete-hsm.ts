import type { DeleteHsmRequest } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import type { CloudHsm } from '../dependencies.ts';
import { operation } from '../dependencies.ts';
import { invalidRequest, resourceNotFound } from '../errors.ts';
import { hasUsableHsm } from '../lifecycle/describe.ts';
import { isDead } from '../lifecycle/hsm-problem.ts';
import { markLostAdvice } from '../lifecycle/mark-lost.ts';
import { compareHsms } from '../lifecycle/missing-keys.ts';
import { createBackupRow } from '../lifecycle/new-backup.ts';
import { machineProblem } from '../machines/placement.ts';
import { type ClusterRecord, type HsmRecord, putHsm } from '../model/cluster.ts';
import { restoreCommandOf } from '../model/tenant-hosts.ts';
import { clusterResource } from '../resources.ts';

/** CloudHSM API reference, "DeleteHsm". An active cluster is backed up before the HSM is erased. */
export const deleteHsm = operation('DeleteHsm', {
  on: existing(clusterResource, 'ClusterId'),
  accepts: 'all',
  readOnly: false,
  audit: ['ClusterId', 'EniId', 'EniIp', 'HsmId'],
  async run(input, call, cluster, parts) {
    const hsm = namedBy(input, cluster.value.hsms);
    const { account, region, id } = cluster.value;
    if (hsm.state === 'DELETE_IN_PROGRESS')
      throw invalidRequest(`The HSM ${hsm.id} is being deleted. ${markLostAdvice(hsm)}`);
    if (cluster.value.state === 'INITIALIZE_IN_PROGRESS')
      throw invalidRequest(`The cluster ${id} is being initialized. ${markLostAdvice(hsm)}`);
    const saved = await requireDeletable(cluster.value, hsm, parts);
    const last = saved === 'needs-backup' ? createBackupRow(cluster.value, call.time) : undefined;
    const lastBackup = last && { lastBackup: last.backup.id };
    call.record.responseElements = { hsmId: hsm.id };
    await call.commit(
      joinChanges(
        putHsm(cluster, hsm.id, {
          state: 'DELETE_IN_PROGRESS',
          deleted: call.time,
          deletedIn: cluster.value.start,
          ...lastBackup,
        }),
        last?.change ?? {},
        parts.timers.deleteHsm({ account, region, clusterId: id, hsmId: hsm.id }, call.time),
      ),
    );
    return { HsmId: hsm.id };
  },
});

function namedBy({ HsmId, EniId, EniIp }: DeleteHsmRequest, hsms: readonly HsmRecord[]): HsmRecord {
  const given = [HsmId, EniId, EniIp].filter((each) => each !== undefined);
  if (given.length !== 1) throw invalidRequest('Give one of HsmId, EniId and EniIp.');
  const found = hsms.find(({ id, eniId, address }) => HsmId === id || EniId === eniId || EniIp === address);
  if (found === undefined) throw resourceNotFound(`The cluster has no HSM ${given[0]}.`);
  return found;
}

/**
 * Returns whether to back up first. Throws CloudHsmInvalidRequestException if the deletion could lose keys.
 */
async function requireDeletable(
  cluster: ClusterRecord,
  hsm: HsmRecord,
  parts: CloudHsm,
): Promise<'needs-backup' | 'is-saved'> {
  const { host } = parts;
  const isServed = hasUsableHsm(cluster, host);
  const problem = isServed ? undefined : machineProblem(cluster, hsm, host);
  if (problem !== undefined) throw invalidRequest(`${problem.replace(/\.?$/, '.')} ${markLostAdvice(hsm)}`);
  // If the cluster or the HSM never became active, no user keys can be lost.
  if (cluster.state !== 'ACTIVE' || hsm.state !== 'ACTIVE') return 'is-saved';
  const state = host.state(hsm.id);
  if (state === 'active' || state === 'zeroized') return isServed ? 'needs-backup' : 'is-saved';
  // The keys of this HSM cannot be backed up, so another HSM must be known to have them. An earlier backup is
  // not enough, because an HSM that is not active cannot list its keys for a comparison.
  if (isServed && (await compareHsms(cluster, parts)).complete.length > 0) return 'needs-backup';
  const repair = state === 'locked' ? 'Unlock it first.' : 'First follow the advice in its StateMessage.';
  const next = isDead(cluster, hsm, host)
    ? `To replace it: ${restoreCommandOf(cluster)}`
    : `${repair} To discard them, run: lockholm hsm mark-lost ${hsm.id} --erase`;
  throw invalidRequest(
    `The HSM ${hsm.id} is ${state ?? 'not running'}, so the keys that only it holds cannot be backed up. ${next}`,
  );
}
