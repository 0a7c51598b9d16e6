/**
 * Computes the next update to a cluster's row from the status that its HSMs report, for example when an HSM
 * has started, was locked or detected tampering. The reconciler, the background task that keeps HSMs and rows
 * in sync, commits one update at a time.
 */

import { modes } from '../../../../keys/hsm/protocol/values.ts';
import type { HsmStatus } from '../../../../keys/hsm-host/messages.ts';
import type { RowsChange } from '../../../platform/database/rows-contract.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import {
  type ClusterRecord,
  changeHsm,
  type HsmRecord,
  machinesOf,
  membersOf,
  putCluster,
  putHsm,
  type StoredCluster,
  withMachine,
} from '../cluster.ts';
import type { ClusterEvent, ClusterEventName } from '../events.ts';
import { clusterArn } from '../ids.ts';
import { followRenewal } from './certificates.ts';
import { activatedKeys, isSuccession, reportedKeys } from './cluster-keys.ts';
import { createBackupWithJob, scheduleFirstBackup } from './new-backup.ts';
import { forgetHolder, strengthenQuorum, weakenQuorum } from './quorum.ts';
import { tamperingOf } from './tampering.ts';

/** One update to a cluster's database row, and the audit event that is committed with it. */
export interface Progress {
  readonly change: RowsChange;
  readonly event: ClusterEvent;
}

/**
 * Returns the next update with its audit event, or undefined if the row is up to date.
 *
 * `isRateLimited` means that the account has reached its rate limit for such updates. Then the function
 * returns only updates without which the row would look safer to the custody report than the cluster is. An
 * HSM cannot trigger those updates repeatedly, because the updates that undo them are rate-limited.
 */
export function progressOf(
  stored: StoredCluster,
  parts: CloudHsm,
  isRateLimited = false,
): Progress | undefined {
  const { value: cluster } = stored;
  // Record the new name of any machine that was renamed.
  for (const { id, names, since } of machinesOf(cluster)) {
    const name = parts.host.find({ account: cluster.account, machine: id })?.machine;
    if (name === undefined || name === names.at(-1)) continue;
    const change = putCluster(stored, { machines: withMachine(cluster, id, name, { since }) });
    return { change, event: eventOf(cluster, 'UpdateCluster') };
  }
  for (const hsm of membersOf(stored.value)) {
    const status = parts.host.status(hsm.id);
    if (status === undefined || !status.running) continue;
    const step =
      tamperingStep(stored, hsm, parts, isRateLimited) ??
      exposureStep(stored, hsm, status, parts) ??
      (isRateLimited ? undefined : routineStep(stored, hsm, status, parts));
    if (step !== undefined) return step;
  }
  return undefined;
}

/**
 * Records that tampering was detected or cleared. The event is committed with the row, so it is logged
 * exactly once.
 */
function tamperingStep(
  stored: StoredCluster,
  hsm: HsmRecord,
  { host }: CloudHsm,
  isRateLimited: boolean,
): Progress | undefined {
  const tampering = tamperingOf(hsm, host);
  if (tampering === (hsm.tampering ?? null) || (tampering === null && isRateLimited)) return undefined;
  const event = eventOf(stored.value, tampering === null ? 'UpdateCluster' : 'HsmTampered', hsm.id);
  const additionalEventData = {
    ...event.additionalEventData,
    tampering,
    state: host.state(hsm.id) ?? 'unknown',
  };
  return { change: putHsm(stored, hsm.id, { tampering }), event: { ...event, additionalEventData } };
}

/**
 * Records that an HSM was unlocked, that it now unlocks automatically, or that its quorum (the number of
 * administrators who must approve) has changed.
 */
function exposureStep(
  stored: StoredCluster,
  hsm: HsmRecord,
  status: HsmStatus,
  { host }: CloudHsm,
): Progress | undefined {
  if (host.state(hsm.id) !== 'active') return undefined;
  const event = eventOf(stored.value, 'UpdateCluster', hsm.id);
  if (modes[status.mode] === 'automatic' && stored.value.start !== 'automatic')
    return { change: putCluster(stored, { start: 'automatic', ...forgetHolder(stored.value) }), event };
  const weaker = weakenQuorum(stored.value, host);
  if (weaker !== undefined) return { change: putCluster(stored, weaker), event };
  if ((hsm.lockedSince ?? null) === null) return undefined;
  return { change: putHsm(stored, hsm.id, { lockedSince: null }), event };
}

/**
 * Returns the next routine update, such as activation, a new cluster key or renewed certificates. Unlike the
 * updates above, these may be postponed by the rate limit.
 */
function routineStep(
  stored: StoredCluster,
  hsm: HsmRecord,
  status: HsmStatus,
  parts: CloudHsm,
): Progress | undefined {
  const cluster = stored.value;
  const state = parts.host.state(hsm.id);
  const change = (name: ClusterEventName, to: Partial<ClusterRecord>, ...more: readonly RowsChange[]) => ({
    change: joinChanges(putCluster(stored, to), ...more),
    event: eventOf(cluster, name, hsm.id),
  });

  if (cluster.state === 'UNINITIALIZED' && status.csr !== '' && status.csr !== cluster.csr)
    return change('UpdateCluster', { csr: status.csr });
  if (cluster.state === 'INITIALIZED' && status.activated) {
    const now = parts.clock.now();
    const keys = activatedKeys(cluster, status);
    const first = createBackupWithJob({ ...cluster, ...keys }, now, parts);
    const daily = scheduleFirstBackup(cluster, now, parts);
    const to = { ...keys, state: 'ACTIVE', nextBackup: daily.due } as const;
    return change('ActivateCluster', to, first, daily.change);
  }
  const clusterKeys = state === 'active' ? reportedKeys(cluster, status) : [];
  const active = membersOf(cluster).flatMap(({ id }) =>
    parts.host.state(id) === 'active' ? (parts.host.status(id) ?? []) : [],
  );
  if (hsm.state === 'ACTIVE' && isSuccession(cluster, clusterKeys, active)) {
    // Take a new backup, because clients would refuse an HSM that is restored with the former cluster key.
    const backup = cluster.clusterKeys ? createBackupWithJob(cluster, parts.clock.now(), parts) : {};
    return change('UpdateCluster', { clusterKeys }, backup);
  }
  const initialization = hsm.state === 'ACTIVE' ? followRenewal(cluster, active) : undefined;
  if (initialization !== undefined) {
    // Take a new backup, because an HSM that is restored from an earlier one would need the renewal again.
    const backup = createBackupWithJob({ ...cluster, initialization }, parts.clock.now(), parts);
    return change('UpdateCluster', { initialization }, backup);
  }
  const stronger = cluster.state === 'ACTIVE' ? strengthenQuorum(cluster, parts.host) : undefined;
  if (stronger !== undefined) {
    // Take a new backup, because an HSM that is restored from an earlier one would lack the quorum.
    const backup = cluster.quorum ? {} : createBackupWithJob(cluster, parts.clock.now(), parts);
    return change('UpdateCluster', stronger, backup);
  }
  const allUnlockManually = state === 'active' && active.every(({ mode }) => modes[mode] === 'manual');
  if (allUnlockManually && cluster.start !== 'manual')
    return change('UpdateCluster', { start: 'manual', wasAutoUnlock: true });
  if (state === 'locked' && (hsm.lockedSince ?? null) === null) {
    const lockedSince = parts.clock.now();
    return change('UpdateCluster', { hsms: changeHsm(cluster.hsms, hsm.id, { lockedSince }) });
  }
  if (hsm.state !== 'CREATE_IN_PROGRESS' || !isCreationComplete(hsm, state)) return undefined;
  const hsms = changeHsm(cluster.hsms, hsm.id, { state: 'ACTIVE' });
  const now = parts.clock.now();
  if (hsm.beginning === 'first') return change('CreateHsm', { hsms });
  // The daily backups of a restored cluster begin with its first own backup.
  const daily = cluster.nextBackup === undefined ? scheduleFirstBackup(cluster, now, parts) : undefined;
  return change(
    'CreateHsm',
    {
      hsms,
      ...(hsm.beginning === 'restore' && clusterKeys.length > 0 && { clusterKeys }),
      // Drop the declaration of who holds the unlock code, because a backup may bring back an earlier code.
      ...(hsm.beginning === 'restore' && forgetHolder(cluster)),
      ...(daily !== undefined && { nextBackup: daily.due }),
    },
    createBackupWithJob(cluster, now, parts),
    daily?.change ?? {},
  );
}

/** Whether the HSM's creation is complete, given the state that it reports. */
const isCreationComplete = (hsm: HsmRecord, state: string | undefined): boolean =>
  state === 'active' || (hsm.beginning === 'first' && (state === 'uninitialized' || state === 'initialized'));

/** Builds an audit event about the cluster and, if `hsmId` is given, one of its HSMs. */
export const eventOf = (cluster: ClusterRecord, name: ClusterEventName, hsmId?: string): ClusterEvent => ({
  account: cluster.account,
  region: cluster.region,
  name,
  resources: [clusterArn(cluster, cluster.id)],
  additionalEventData: { clusterId: cluster.id, ...(hsmId !== undefined && { hsmId }) },
});
