import type { DeleteHsmRequest } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import type { CloudHsm } from '../cloudhsm.ts';
import { operation } from '../cloudhsm.ts';
import { hasUsableHsm } from '../cluster/describe.ts';
import { markLostAdvice } from '../cluster/mark-lost.ts';
import { createBackupRow } from '../cluster/new-backup.ts';
import { type ClusterRecord, type HsmRecord, putHsm } from '../cluster.ts';
import { invalidRequest, resourceNotFound } from '../errors.ts';
import { clusterResource } from '../resources.ts';
import { machineProblem } from '../rules/machine.ts';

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
    const saved = requireDeletable(cluster.value, hsm, parts);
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
function requireDeletable(
  cluster: ClusterRecord,
  hsm: HsmRecord,
  { host }: CloudHsm,
): 'needs-backup' | 'is-saved' {
  // Every key is stored on all HSMs before it is acknowledged, so any usable HSM has the keys of an
  // unreachable HSM.
  const isServed = hasUsableHsm(cluster, host);
  const problem = isServed ? undefined : machineProblem(cluster, hsm, host);
  if (problem !== undefined) throw invalidRequest(`${problem.replace(/\.?$/, '.')} ${markLostAdvice(hsm)}`);
  // If the cluster or the HSM never became active, no user keys can be lost.
  if (cluster.state !== 'ACTIVE' || hsm.state !== 'ACTIVE') return 'is-saved';
  if (isServed) return 'needs-backup';
  const state = host.state(hsm.id);
  const status = host.status(hsm.id);
  // True if a backup already has all changes that the HSM has made to its users and keys.
  const nothingNew = status !== undefined && status.saved > 0 && status.saved >= status.changes;
  if (state === 'zeroized' || nothingNew) return 'is-saved';
  throw invalidRequest(
    `The HSM ${hsm.id} is ${state ?? 'not running'}, so the keys that only it holds cannot be backed up: unlock it ` +
      `first. To discard them, run: lockholm hsm mark-lost ${hsm.id} --erase`,
  );
}
