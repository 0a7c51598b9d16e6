/**
 * The background jobs that finish creating, initializing and deleting clusters, and that remove HSMs. Each
 * job receives a `timer`, which identifies its cluster or HSM. The job rereads the cluster's database row,
 * and does nothing if the work is already done or was cancelled.
 */

import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { CloudHsm } from '../dependencies.ts';
import { machineProblem, requireReachable } from '../machines/placement.ts';
import {
  ageInHours,
  type ClusterRecord,
  type HsmRecord,
  hsmsByAddress,
  locationOf,
  putCluster,
  replaceCluster,
  type StoredCluster,
} from '../model/cluster.ts';
import type { ClusterTimer, HsmTimer } from '../model/timers.ts';
import { makeBackup } from './backup-jobs.ts';
import { hasUsableHsm } from './describe.ts';
import { recordLastExports } from './exports.ts';
import { eventOf } from './progress.ts';

/** Moves a new cluster to UNINITIALIZED, or straight to ACTIVE if it was created from a backup. */
export async function finishCreation(timer: ClusterTimer, parts: CloudHsm): Promise<void> {
  const stored = await parts.clusters.get(timer, timer.clusterId);
  if (stored?.value.state !== 'CREATE_IN_PROGRESS') return;
  const state = stored.value.sourceBackupId === undefined ? 'UNINITIALIZED' : 'ACTIVE';
  await parts.events.commit(putCluster(stored, { state }), eventOf(stored.value, 'CreateCluster'));
}

/**
 * Sends the certificates to the HSM, and marks the cluster INITIALIZED only after the HSM has stored them.
 */
export async function finishInitialization(timer: ClusterTimer, parts: CloudHsm): Promise<void> {
  const stored = await parts.clusters.get(timer, timer.clusterId);
  if (stored?.value.state !== 'INITIALIZE_IN_PROGRESS') return;
  const hsm = stored.value.hsms.find(({ state }) => state === 'ACTIVE');
  if (hsm === undefined) throw new Error('there is no HSM to initialize');
  const { csr: _csr, ...value } = stored.value;
  const done = (await initialize(stored.value, hsm, parts))
    ? replaceCluster(stored, { ...value, state: 'INITIALIZED' })
    : replaceCluster(stored, uninitialized(value));
  await parts.events.commit(done, eventOf(stored.value, 'InitializeCluster', hsm.id));
  parts.reconcile(stored.id);
}

/**
 * Returns false if the HSM refuses certificates that the server accepted. The cluster then stays
 * uninitialized.
 */
async function initialize(cluster: ClusterRecord, hsm: HsmRecord, { host }: CloudHsm): Promise<boolean> {
  requireReachable(cluster, hsm, host);
  const hsmId = hsm.id;
  const { clusterCertificate: certificate = '', trustAnchor = '' } = cluster.initialization ?? {};
  // An earlier run of this job may have sent the certificates already.
  if ((await host.call('describe', { hsmId })).clusterCertificate !== '') return true;
  try {
    await host.call('initialize', { hsmId, certificate, trustAnchor });
    return true;
  } catch (error) {
    if (error instanceof HsmError && error.code === 'refused') return false;
    throw error;
  }
}

function uninitialized({ initialization: _initialization, ...value }: ClusterRecord): ClusterRecord {
  return { ...value, state: 'UNINITIALIZED' };
}

/** Marks the cluster DELETED. Its row and its backups are kept. */
export async function finishDeletion(timer: ClusterTimer, now: number, parts: CloudHsm): Promise<void> {
  const stored = await parts.clusters.get(timer, timer.clusterId);
  if (stored?.value.state !== 'DELETE_IN_PROGRESS') return;
  const change = putCluster(stored, { state: 'DELETED', deleted: now });
  await parts.events.commit(change, eventOf(stored.value, 'DeleteCluster'));
}

/**
 * Takes a final backup if one was requested, records the keys that were exported from the HSM, then erases
 * the HSM and frees its address. If its machine cannot be reached and another HSM is usable, the HSM is
 * recorded as lost instead of erased.
 */
export async function removeHsm(timer: HsmTimer, parts: CloudHsm): Promise<void> {
  const found = await findDeleted(timer, parts);
  if (found === undefined) return;
  const cluster = found.stored.value;
  const isLost =
    machineProblem(cluster, found.hsm, parts.host) !== undefined && hasUsableHsm(cluster, parts.host);
  if (!isLost) requireReachable(cluster, found.hsm, parts.host);
  const { account, region } = timer;
  const backupId = found.hsm.lastBackup;
  if (backupId !== undefined) await makeBackup({ account, region, backupId }, parts, timer.hsmId);
  await recordLastExports(found.stored, timer.hsmId, parts);
  if (!isLost) await parts.host.call('remove', { hsmId: timer.hsmId });
  const left = await findDeleted(timer, parts);
  if (left === undefined) return;
  const remaining = withoutHsm(left.stored.value, left.hsm, parts.clock.now(), isLost);
  await parts.events.commit(
    hsmsByAddress.deleteWith(replaceCluster(left.stored, remaining), left.hsm.address),
    eventOf(left.stored.value, 'DeleteHsm', timer.hsmId),
  );
  // The other HSMs must remove it from their members.
  parts.reconcile(left.stored.id);
}

/**
 * Erases one HSM that was deleted while its machine was unreachable, if that machine is back. HSMs that were
 * marked as lost are never erased. Returns whether an HSM was erased.
 */
export async function eraseLostHsm(stored: StoredCluster, { host, events }: CloudHsm): Promise<boolean> {
  const { value: cluster } = stored;
  const hsm = cluster.lost?.find(
    (each) => each.markedLost === undefined && machineProblem(cluster, each, host) === undefined,
  );
  if (hsm === undefined) return false;
  await host.callAt(locationOf(cluster, hsm), 'remove', { hsmId: hsm.id });
  const lost = cluster.lost?.filter((each) => each !== hsm) ?? [];
  await events.commit(putCluster(stored, { lost }), eventOf(cluster, 'EraseLostHsm', hsm.id));
  return true;
}

interface FoundHsm {
  readonly stored: StoredCluster;
  readonly hsm: HsmRecord;
}

async function findDeleted(timer: HsmTimer, parts: CloudHsm): Promise<FoundHsm | undefined> {
  const stored = await parts.clusters.get(timer, timer.clusterId);
  const hsm = stored?.value.hsms.find(({ id }) => id === timer.hsmId);
  return stored === undefined || hsm?.state !== 'DELETE_IN_PROGRESS' ? undefined : { stored, hsm };
}

/**
 * Returns the cluster's record without the HSM. A cluster that is not active yet becomes uninitialized again,
 * because only that HSM had its key.
 */
export function withoutHsm(
  cluster: ClusterRecord,
  hsm: HsmRecord,
  now: number,
  isLost: boolean,
): ClusterRecord {
  const hsms = cluster.hsms.filter(({ id }) => id !== hsm.id);
  const isInactive = cluster.state !== 'ACTIVE';
  const { csr: _csr, ...kept } = cluster;
  const lost = isLost && { lost: [...(kept.lost ?? []), hsm] };
  const value = { ...kept, ...lost, meteredHours: (kept.meteredHours ?? 0) + ageInHours(hsm, now) };
  return { ...(isInactive ? uninitialized(value) : value), hsms };
}
