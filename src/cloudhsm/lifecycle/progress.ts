/**
 * Computes the next update to a cluster's row from the status that its HSMs report, for example when an HSM
 * has started, was locked or detected tampering. The reconciler, the background task that keeps HSMs and rows
 * in sync, commits one update at a time.
 */

import { modes } from '@lockholm/keys/hsm/protocol/values';
import type { HsmStatus } from '@lockholm/keys/hsm-host/messages';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import type { ClusterEvent, ClusterEventName } from '../model/audit-events.ts';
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
} from '../model/cluster.ts';
import { clusterArn } from '../model/ids.ts';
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
 * Returns the update that records the next of the reverted HSMs, which `reverted` maps to their counts. It
 * needs no rate limit, because only the owner can undo it.
 */
export function recordReverted(
  stored: StoredCluster,
  reverted: ReadonlyMap<string, number>,
): Progress | undefined {
  for (const { id, revertedTo: recorded } of stored.value.hsms) {
    const revertedTo = reverted.get(id);
    if (revertedTo !== undefined && recorded === undefined)
      return { change: putHsm(stored, id, { revertedTo }), event: eventOf(stored.value, 'HsmReverted', id) };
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

/** One HSM of a cluster, and what its host reports about it. */
interface HsmReport {
  readonly cluster: ClusterRecord;
  readonly hsm: HsmRecord;
  readonly status: HsmStatus;
  readonly state: ReturnType<CloudHsm['host']['state']>;
}

/** An update that a routine step proposes. */
interface Update {
  readonly eventName: ClusterEventName;
  /** The fields of the cluster's row that change. */
  readonly fields: Partial<ClusterRecord>;
  /** The changes to other rows that belong in the same commit. */
  readonly related?: readonly RowsChange[];
}

type ClusterKeys = ReturnType<typeof reportedKeys>;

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
  const report: HsmReport = { cluster, hsm, status, state: parts.host.state(hsm.id) };
  const update = setupUpdate(report, parts) ?? operatingUpdate(report, parts);
  if (update === undefined) return undefined;
  const { eventName, fields, related = [] } = update;
  return {
    change: joinChanges(putCluster(stored, fields), ...related),
    event: eventOf(cluster, eventName, hsm.id),
  };
}

/** Records a new cluster's certificate signing request, or its activation. */
function setupUpdate({ cluster, status }: HsmReport, parts: CloudHsm): Update | undefined {
  if (cluster.state === 'UNINITIALIZED' && status.csr !== '' && status.csr !== cluster.csr)
    return { eventName: 'UpdateCluster', fields: { csr: status.csr } };
  if (cluster.state !== 'INITIALIZED' || !status.activated) return undefined;
  const now = parts.clock.now();
  const keys = activatedKeys(cluster, status);
  const firstBackup = createBackupWithJob({ ...cluster, ...keys }, now, parts);
  const daily = scheduleFirstBackup(cluster, now, parts);
  return {
    eventName: 'ActivateCluster',
    fields: { ...keys, state: 'ACTIVE', nextBackup: daily.due },
    related: [firstBackup, daily.change],
  };
}

/** Returns the first of the other routine updates that is due. */
function operatingUpdate(report: HsmReport, parts: CloudHsm): Update | undefined {
  const { cluster, status, state } = report;
  const clusterKeys = state === 'active' ? reportedKeys(cluster, status) : [];
  const activeHsms = membersOf(cluster).flatMap(({ id }) =>
    parts.host.state(id) === 'active' ? (parts.host.status(id) ?? []) : [],
  );
  return (
    clusterKeyUpdate(report, clusterKeys, activeHsms, parts) ??
    renewalUpdate(report, activeHsms, parts) ??
    quorumUpdate(report, parts) ??
    lockUpdate(report, activeHsms, parts) ??
    creationUpdate(report, clusterKeys, parts)
  );
}

/** Records a new cluster key. */
function clusterKeyUpdate(
  { cluster, hsm }: HsmReport,
  clusterKeys: ClusterKeys,
  activeHsms: readonly HsmStatus[],
  parts: CloudHsm,
): Update | undefined {
  if (hsm.state !== 'ACTIVE' || !isSuccession(cluster, clusterKeys, activeHsms)) return undefined;
  // Take a new backup, because clients would refuse an HSM that is restored with the former cluster key.
  const backup = cluster.clusterKeys ? createBackupWithJob(cluster, parts.clock.now(), parts) : {};
  return { eventName: 'UpdateCluster', fields: { clusterKeys }, related: [backup] };
}

/** Records renewed certificates. */
function renewalUpdate(
  { cluster, hsm }: HsmReport,
  activeHsms: readonly HsmStatus[],
  parts: CloudHsm,
): Update | undefined {
  const initialization = hsm.state === 'ACTIVE' ? followRenewal(cluster, activeHsms) : undefined;
  if (initialization === undefined) return undefined;
  // Take a new backup, because an HSM that is restored from an earlier one would need the renewal again.
  const backup = createBackupWithJob({ ...cluster, initialization }, parts.clock.now(), parts);
  return { eventName: 'UpdateCluster', fields: { initialization }, related: [backup] };
}

/** Records a stronger quorum. */
function quorumUpdate({ cluster }: HsmReport, parts: CloudHsm): Update | undefined {
  const stronger = cluster.state === 'ACTIVE' ? strengthenQuorum(cluster, parts.host) : undefined;
  if (stronger === undefined) return undefined;
  // Take a new backup, because an HSM that is restored from an earlier one would lack the quorum.
  const backup = cluster.quorum ? {} : createBackupWithJob(cluster, parts.clock.now(), parts);
  return { eventName: 'UpdateCluster', fields: stronger, related: [backup] };
}

/** Records that the cluster no longer unlocks automatically, or that the HSM is locked. */
function lockUpdate(
  { cluster, hsm, state }: HsmReport,
  activeHsms: readonly HsmStatus[],
  { clock }: CloudHsm,
): Update | undefined {
  const allUnlockManually = state === 'active' && activeHsms.every(({ mode }) => modes[mode] === 'manual');
  if (allUnlockManually && cluster.start !== 'manual')
    return { eventName: 'UpdateCluster', fields: { start: 'manual', wasAutoUnlock: true } };
  if (state !== 'locked' || (hsm.lockedSince ?? null) !== null) return undefined;
  const hsms = changeHsm(cluster.hsms, hsm.id, { lockedSince: clock.now() });
  return { eventName: 'UpdateCluster', fields: { hsms } };
}

/** Records that the HSM's creation is complete. Takes a backup, unless the HSM is the cluster's first. */
function creationUpdate(
  { cluster, hsm, state }: HsmReport,
  clusterKeys: ClusterKeys,
  parts: CloudHsm,
): Update | undefined {
  if (hsm.state !== 'CREATE_IN_PROGRESS' || !isCreationComplete(hsm, state)) return undefined;
  const hsms = changeHsm(cluster.hsms, hsm.id, { state: 'ACTIVE' });
  const now = parts.clock.now();
  if (hsm.beginning === 'first') return { eventName: 'CreateHsm', fields: { hsms } };
  // The daily backups of a restored cluster begin with its first own backup.
  const daily = cluster.nextBackup === undefined ? scheduleFirstBackup(cluster, now, parts) : undefined;
  const fields = hsm.beginning === 'restore' ? { hsms, ...afterRestore(cluster, clusterKeys) } : { hsms };
  return {
    eventName: 'CreateHsm',
    fields: daily === undefined ? fields : { ...fields, nextBackup: daily.due },
    related: [createBackupWithJob(cluster, now, parts), daily?.change ?? {}],
  };
}

/** Returns what changes in the cluster's row when an HSM has been restored from a backup. */
function afterRestore(cluster: ClusterRecord, clusterKeys: ClusterKeys): Partial<ClusterRecord> {
  // Drop the declaration of who holds the unlock code, because a backup may bring back an earlier code.
  const withoutHolder = forgetHolder(cluster);
  return clusterKeys.length > 0 ? { clusterKeys, ...withoutHolder } : withoutHolder;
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
