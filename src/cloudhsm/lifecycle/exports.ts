/**
 * Records which keys were exported from the HSMs of a cluster, from the receipts that they signed, and which
 * keys came from outside. `exportsOf` (kms/model/export-receipts.ts) then finds every export of a
 * key material.
 *
 * Without these records, the custody report could claim that a key exists only in HSMs although a copy has
 * left them. The server reads the receipts page by page, verifies each signature, commits the page, and only
 * then lets the HSM drop those receipts. A tenant's machine can invent any number of receipts, so each read
 * is limited in pages and time. If receipts may have been lost, the cluster gets a permanent flag: `unheard`
 * if some exports may never be known, or `wasCutShort` if a limit has interrupted a read. A "zeroized" HSM is
 * one that has erased its keys.
 */

import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { type ExportStatement, readFamilyReceipt } from '@lockholm/keys/hsm/protocol/receipts';
import { HANDLE, type HsmState, isTime, keyOrigins, LINEAGE } from '@lockholm/keys/hsm/protocol/values';
import { type Export, findExport, recordExport, recordUnwrapped } from '@lockholm/kms';
import { QuotaError } from '@lockholm/platform/api/limits';
import { ignoreConflict, retryConflicts } from '@lockholm/platform/database/conflict';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { CloudHsm } from '../dependencies.ts';
import type { ClusterEventName } from '../model/audit-events.ts';
import {
  type ClusterRecord,
  type HsmRecord,
  locationOf,
  putCluster,
  putHsm,
  type StoredCluster,
} from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';
import { firstKeyOf } from './certificates.ts';
import { eventOf } from './progress.ts';

/** The most pages in one read: a million receipts, whose ids alone would not fit into a cluster's backup. */
const MAX_PAGES = 10_000;
/**
 * The time limit for the read before an HSM is removed. Only a few background jobs run at a time, and all
 * accounts share that capacity.
 */
const LAST_READING_MS = 120_000;
/**
 * The time limit for a read that a custody report starts. The read may outlast the report
 * (report-readings.ts).
 */
const REPORT_READING_MS = 20_000;

/** One attempt to read an HSM's lists of exported keys and of unwrapped (imported) keys. */
interface Reading {
  readonly cluster: ClusterRecord;
  readonly hsmId: string;
  readonly isOnTenantMachine: boolean;
  readonly deadline: number;
}

/**
 * Records the cluster's exports, which any one active HSM can report in full. Returns false if some may be
 * missing: no HSM could report them, or a limit ended the reading. Rejects with StoreError `conflict` if
 * another caller records them concurrently.
 *
 * After `deadline`, a time of `performance.now()`, no more pages are requested from a tenant's machine. A
 * caller that could delay other accounts MUST set a deadline. The background task that follows the HSMs'
 * status (the reconciler) sets no deadline, so that even the longest list is recorded in the end.
 */
export async function recordExports(
  cluster: ClusterRecord,
  parts: CloudHsm,
  deadline = Number.POSITIVE_INFINITY,
): Promise<boolean> {
  const inState = (state: HsmState) => cluster.hsms.filter(({ id }) => parts.host.state(id) === state);
  const tryRecord = (hsm: HsmRecord) => {
    const isOnTenantMachine = isTenantMachine(locationOf(cluster, hsm).machine);
    return tryRecordFrom({ cluster, hsmId: hsm.id, isOnTenantMachine, deadline }, parts);
  };
  try {
    // Read zeroized HSMs first, because the other HSMs may lack their last exports. A zeroized HSM reports
    // its exports until its process ends.
    let erased = 0;
    for (const hsm of inState('zeroized')) if (await tryRecord(hsm)) erased += 1;
    for (const hsm of inState('active')) if (await tryRecord(hsm)) return true;
    return erased > 0 && erased === cluster.hsms.length;
  } catch (error) {
    // A limit interrupted the read of one HSM, so the shorter list of another HSM must not count as complete.
    if (!(error instanceof QuotaError)) throw error;
    await mark(cluster, 'wasCutShort', parts);
    return false;
  }
}

/**
 * Like `recordExports`, with a deadline. It retries after a conflict, because the reconciler may record the
 * same exports.
 */
export async function recordExportsForReport(cluster: ClusterRecord, parts: CloudHsm): Promise<boolean> {
  const deadline = performance.now() + REPORT_READING_MS;
  try {
    return await retryConflicts(() => recordExports(cluster, parts, deadline));
  } catch (error) {
    // A tenant's machine can cause a conflict each time, which must not fail the custody reports of other
    // accounts.
    ignoreConflict(error);
    await mark(cluster, 'wasCutShort', parts);
    return false;
  }
}

/** Sets a permanent flag of the cluster, even if the account has reached its storage limit. */
const mark = (
  cluster: ClusterRecord,
  flag: 'unheard' | 'wasCutShort',
  parts: CloudHsm,
  hsmId?: string,
): Promise<void> =>
  retryConflicts(async () => {
    const stored = await parts.clusters.get(cluster, cluster.id);
    if (stored === undefined || stored.value[flag]) return;
    await parts.events.commit(putCluster(stored, { [flag]: true }), eventOf(cluster, 'RecordExports', hsmId));
  });

async function tryRecordFrom(reading: Reading, parts: CloudHsm): Promise<boolean> {
  try {
    await readPages(reading, (after) => recordReceipts(reading, after, parts));
    // An erased HSM does not report unwrapped keys. An HSM that is restored from its backup does.
    if (parts.host.state(reading.hsmId) !== 'zeroized')
      await readPages(reading, (after) => recordUnwrappedKeys(reading, after, parts));
    return true;
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    return false;
  }
}

/**
 * Calls `readPage` until it returns undefined for an empty page. Otherwise `readPage` returns the last id of
 * its page. Rejects with QuotaError if the page limit or the deadline is reached.
 */
async function readPages(
  { hsmId, isOnTenantMachine, deadline }: Reading,
  readPage: (after: string) => Promise<string | undefined>,
): Promise<void> {
  let after: string | undefined = '';
  for (let pages = 0; after !== undefined; pages += 1) {
    if (pages === MAX_PAGES || (isOnTenantMachine && performance.now() > deadline))
      throw new QuotaError('limit', `The list of ${hsmId} is too long or too slow.`);
    after = await readPage(after);
  }
}

/**
 * Commits one page of records. Records from a tenant's machine are subject to the account's storage limit and
 * cannot use the reserved free disk space, because that machine can invent any number of them.
 */
async function commitPage(
  { cluster, hsmId, isOnTenantMachine }: Reading,
  name: ClusterEventName,
  inserts: readonly RowsChange[],
  { events }: CloudHsm,
): Promise<void> {
  // Keep only the first record with each id. Ids can repeat, because copies of a key share a lineage (the
  // identifier of their key material), and two keys can be wrapped into the same bytes.
  const all = inserts.flatMap((each) => each.put ?? []);
  const put = [...Map.groupBy(all, ({ id }) => id).values()].flatMap((same) => same.slice(0, 1));
  if (put.length === 0) return;
  await events.commit(
    { put },
    { ...eventOf(cluster, name, hsmId), ...(isOnTenantMachine && { isRequested: true }) },
  );
}

async function recordReceipts(reading: Reading, after: string, parts: CloudHsm): Promise<string | undefined> {
  const { cluster, hsmId } = reading;
  const read = receiptReader(cluster);
  const { exports } = await parts.host.call('exports', { hsmId, after });
  // A receipt is empty if the HSM has dropped it after an earlier acknowledgement.
  const stored = exports.filter(({ receipt }) => receipt.length > 0);
  for (const { id, receipt } of exports)
    if (receipt.length === 0) await checkRemoved(id, hsmId, cluster, parts);
  const verified = stored.map(({ receipt }) => read(receipt));
  if (reading.isOnTenantMachine) await requireOwnFamily(verified, cluster, parts);
  const claim = reading.isOnTenantMachine && { claimedBy: cluster.account };
  const changes = verified.map((each) => recordExport(parts.rows, cluster.account, { ...each, ...claim }));
  await commitPage(reading, 'RecordExports', await Promise.all(changes), parts);
  const ids = stored.map(({ id }) => id);
  if (ids.length > 0) await acknowledge(hsmId, ids, parts);
  return exports.at(-1)?.id;
}

/**
 * Rejects with HsmError `untrusted` if a receipt names a cluster that does not share this cluster's key. The
 * check is needed because a cluster key can certify an HSM under any cluster id.
 */
async function requireOwnFamily(
  exports: readonly Export[],
  { id, family }: ClusterRecord,
  { clusters }: CloudHsm,
): Promise<void> {
  const others = new Set(exports.flatMap(({ clusterId }) => (clusterId === id ? [] : clusterId)));
  if (others.size === 0) return;
  for await (const { value } of clusters.everywhere()) if (value.family === family) others.delete(value.id);
  if (others.size > 0) throw new HsmError('untrusted', 'the receipt names a cluster of another family');
}

/**
 * Checks that the server still has its record of a receipt that the HSM has dropped. If not, the server was
 * restored to an earlier time, and the cluster is flagged as having unknown exports.
 */
async function checkRemoved(
  id: string,
  hsmId: string,
  cluster: ClusterRecord,
  parts: CloudHsm,
): Promise<void> {
  if ((await findExport(parts.rows, id.slice(id.indexOf('/') + 1))) === undefined)
    await mark(cluster, 'unheard', parts, hsmId);
}

/**
 * Lets the HSM free the quota of these receipts. If it cannot do so now, the next reading acknowledges them
 * again.
 */
async function acknowledge(hsmId: string, ids: readonly string[], { host }: CloudHsm): Promise<void> {
  try {
    await host.call('exportsRecorded', { hsmId, ids });
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
  }
}

async function recordUnwrappedKeys(
  reading: Reading,
  after: string,
  parts: CloudHsm,
): Promise<string | undefined> {
  const { cluster, hsmId } = reading;
  const { keys } = await parts.host.call('unwrapped', { hsmId, after });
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
  await commitPage(reading, 'RecordUnwrapped', await Promise.all(changes), parts);
  return keys.at(-1)?.handle;
}

const SHA256 = /^[0-9a-f]{64}$/;
const NAME = /^[\w-]{1,64}$/;
const hasForm = (form: RegExp, ...values: readonly unknown[]): boolean =>
  values.every((value) => typeof value === 'string' && form.test(value));

/**
 * Validates the signed fields of a receipt. A machine's owner can obtain the key of its HSMs, and sign any
 * JSON.
 */
const isWellFormed = ({ wrapped, wrappingKey = wrapped, ...stated }: ExportStatement): boolean =>
  hasForm(NAME, stated.clusterId, stated.hsmId) &&
  hasForm(HANDLE, stated.handle) &&
  hasForm(LINEAGE, stated.lineage) &&
  hasForm(SHA256, wrapped, wrappingKey) &&
  keyOrigins.includes(stated.origin) &&
  isTime(stated.time);

/** Returns a function that verifies an export receipt of this cluster, or throws HsmError `untrusted`. */
function receiptReader({ initialization }: ClusterRecord): (receipt: Uint8Array) => Export {
  if (initialization === undefined) throw new HsmError('untrusted', 'the cluster has no certificate');
  const family = firstKeyOf(initialization);
  return (receipt) => {
    const statement = readFamilyReceipt(receipt, family, initialization.activationKey);
    if (statement.type !== 'export' || !isWellFormed(statement))
      throw new HsmError('untrusted', 'the receipt is not an export receipt');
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
 * Records exports before an HSM is removed. If no other HSM could report them later, it also stores the
 * outcome: on failure `unheard` on the cluster, permanently; on success `heard` on the HSM, so that a retried
 * removal does not count as a failure. Rejects with HsmError `unavailable` if the host has not reported on
 * the HSM yet.
 */
export async function recordLastExports(
  stored: StoredCluster,
  removed: string,
  parts: CloudHsm,
): Promise<void> {
  const { value: cluster } = stored;
  const isComplete = await recordExports(cluster, parts, performance.now() + LAST_READING_MS);
  const others = cluster.hsms.filter(({ id }) => id !== removed);
  // A limit may have interrupted the read of an erased HSM, and the other HSMs may lack its last exports.
  const mayLoseExports =
    !isComplete &&
    parts.host.state(removed) === 'zeroized' &&
    (await parts.clusters.get(cluster, cluster.id))?.value.wasCutShort;
  const canReportLater = !mayLoseExports && others.some(({ id }) => parts.host.state(id) !== 'zeroized');
  const isOutcomeStored = cluster.unheard || cluster.hsms.some((hsm) => hsm.id === removed && hsm.heard);
  if (cluster.state !== 'ACTIVE' || canReportLater || isOutcomeStored) return;
  if (!isComplete && parts.host.status(removed) === undefined)
    throw new HsmError('unavailable', `the host has not reported the status of ${removed} yet`);
  if (!isComplete) return mark(cluster, 'unheard', parts, removed);
  await parts.events.commit(
    putHsm(stored, removed, { heard: true }),
    eventOf(cluster, 'RecordExports', removed),
  );
}
