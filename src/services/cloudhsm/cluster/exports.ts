/**
 * Records which keys were exported from the HSMs of a cluster, from the receipts that they signed, and which keys
 * came from outside. `exportsOf` (services/kms/export-receipts.ts) then finds every export of a key material.
 */

import { HsmError } from '../../../hsm/protocol/errors.ts';
import { readFamilyReceipt } from '../../../hsm/protocol/receipts.ts';
import { type HsmState, keyOrigins } from '../../../hsm/protocol/values.ts';
import type { HostReply } from '../../../hsm-host/client.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { type Export, findExport, recordExport, recordUnwrapped } from '../../kms/index.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { type ClusterRecord, putCluster, putHsm, type StoredCluster } from '../cluster.ts';
import { firstKeyOf } from './certificates.ts';
import { eventOf } from './progress.ts';

/**
 * Records the cluster's exports, which any one active HSM can report in full. Returns false if no HSM could, so that
 * some may be missing. Rejects with StoreError `conflict` if another caller records them concurrently.
 */
export async function recordExports(cluster: ClusterRecord, parts: CloudHsm): Promise<boolean> {
  const inState = (state: HsmState) => cluster.hsms.filter(({ id }) => parts.host.state(id) === state);
  // Other HSMs may lack the last exports of an erased one, which reports them until its process ends.
  let erased = 0;
  for (const { id } of inState('zeroized')) if (await tryRecordFrom(id, cluster, parts)) erased += 1;
  for (const { id } of inState('active')) if (await tryRecordFrom(id, cluster, parts)) return true;
  return erased > 0 && erased === cluster.hsms.length;
}

async function tryRecordFrom(hsmId: string, cluster: ClusterRecord, parts: CloudHsm): Promise<boolean> {
  try {
    await recordFrom(hsmId, cluster, parts);
    return true;
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    return false;
  }
}

async function recordFrom(hsmId: string, cluster: ClusterRecord, parts: CloudHsm): Promise<void> {
  const read = receiptReader(cluster);
  let after = '';
  for (;;) {
    const { exports }: HostReply<'exports'> = await parts.host.call('exports', { hsmId, after });
    const last = exports.at(-1);
    if (last === undefined) break;
    const stored = exports.filter(({ receipt }) => receipt.length > 0);
    for (const { id, receipt } of exports)
      if (receipt.length === 0) await checkRemoved(id, hsmId, cluster, parts);
    const verified = stored.map(({ receipt }) => read(receipt));
    const changes = verified.map((each) => recordExport(parts.rows, cluster.account, each));
    const change = joinChanges(...(await Promise.all(changes)));
    if (change.put?.length) await parts.events.commit(change, eventOf(cluster, 'RecordExports', hsmId));
    await acknowledge(
      hsmId,
      stored.map(({ id }) => id),
      parts,
    );
    after = last.id;
  }
  // An erased HSM does not report unwrapped keys. An HSM that is restored from its backup does.
  if (parts.host.state(hsmId) === 'active') await recordUnwrappedKeys(hsmId, cluster, parts);
}

/**
 * The HSM removed this receipt after the server had recorded it. If the record is missing, the server was restored to
 * an earlier time, and no longer knows every export of the cluster.
 */
async function checkRemoved(
  id: string,
  hsmId: string,
  cluster: ClusterRecord,
  parts: CloudHsm,
): Promise<void> {
  if ((await findExport(parts.rows, id.slice(id.indexOf('/') + 1))) !== undefined) return;
  const stored = await parts.clusters.get(cluster, cluster.id);
  if (stored === undefined || stored.value.unheard) return;
  await parts.events.commit(putCluster(stored, { unheard: true }), eventOf(cluster, 'RecordExports', hsmId));
}

/** Lets the HSM free the quota of these receipts. If it cannot do so now, the next reading acknowledges them again. */
async function acknowledge(hsmId: string, ids: readonly string[], { host }: CloudHsm): Promise<void> {
  try {
    await host.call('exportsRecorded', { hsmId, ids });
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
  }
}

async function recordUnwrappedKeys(hsmId: string, cluster: ClusterRecord, parts: CloudHsm): Promise<void> {
  let after = '';
  for (;;) {
    const { keys }: HostReply<'unwrapped'> = await parts.host.call('unwrapped', { hsmId, after });
    const last = keys.at(-1);
    if (last === undefined) return;
    const changes = keys.map(({ handle, lineage, created: time, origin }) =>
      recordUnwrapped(parts.rows, cluster.account, {
        clusterId: cluster.id,
        hsmId,
        handle,
        lineage,
        time,
        origin: keyOrigins[origin] ?? 'imported',
      }),
    );
    const change = joinChanges(...(await Promise.all(changes)));
    if (change.put?.length) await parts.events.commit(change, eventOf(cluster, 'RecordUnwrapped', hsmId));
    after = last.handle;
  }
}

/** Returns a function that verifies an export receipt of this cluster, or throws HsmError `untrusted`. */
function receiptReader({ initialization }: ClusterRecord): (receipt: Uint8Array) => Export {
  if (initialization === undefined) throw new HsmError('untrusted', 'the cluster has no certificate');
  const family = firstKeyOf(initialization);
  return (receipt) => {
    const statement = readFamilyReceipt(receipt, family, initialization.activationKey);
    if (statement.type !== 'export') throw new HsmError('untrusted', 'the receipt is not an export receipt');
    const { clusterId, hsmId, lineage, time, wrapped, wrappingKey, handle, origin } = statement;
    const under = wrappingKey === undefined ? {} : { publicKeyHash: wrappingKey };
    return {
      clusterId,
      hsmId,
      lineage,
      time,
      handle,
      origin,
      wrappedHash: wrapped,
      ...under,
      ...(statement.mechanism === 'CLEAR' && { isInClear: true }),
      ...(statement.isTrustedWrap && { isTrustedWrap: true }),
    };
  };
}

/**
 * Records exports before an HSM is removed. If no other HSM could report them later, it also stores the outcome: on
 * failure `unheard` on the cluster, permanently; on success `heard` on the HSM, so that a retried removal does not
 * count as a failure. Rejects with HsmError `unavailable` if the host has not reported on the HSM yet.
 */
export async function recordLastExports(
  stored: StoredCluster,
  removed: string,
  parts: CloudHsm,
): Promise<void> {
  const { value: cluster } = stored;
  const isComplete = await recordExports(cluster, parts);
  const others = cluster.hsms.filter(({ id }) => id !== removed);
  const canReportLater = others.some(({ id }) => parts.host.state(id) !== 'zeroized');
  const isRecorded = cluster.hsms.some(({ id, heard }) => id === removed && heard);
  if (cluster.state !== 'ACTIVE' || cluster.unheard || canReportLater || isRecorded) return;
  if (!isComplete && parts.host.status(removed) === undefined)
    throw new HsmError('unavailable', `the host has not reported the status of ${removed} yet`);
  await parts.events.commit(
    isComplete ? putHsm(stored, removed, { heard: true }) : putCluster(stored, { unheard: true }),
    eventOf(cluster, 'RecordExports', removed),
  );
}
