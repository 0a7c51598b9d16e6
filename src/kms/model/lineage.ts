/**
 * Records the lineage of key material: where each material was generated, copied, imported and destroyed. The
 * custody report reads these records to determine who may have a copy.
 *
 * Records are rows of the database table `lineage`, which are written once and never deleted. Their ids are
 * `<account>/<region>/<key id>/<material
 * id>/<time>-<event>`. For events that can repeat, the id ends in `<time>-<version>-<event>`. The version is
 * that of the key's row after the event, so that events within one millisecond stay in order.
 *
 * The table also holds two indexes:
 * - `<account>/fingerprint/<fingerprint>/<region>/<key id>/<material
 *   id>` finds equal material within an account. A fingerprint is an HMAC of the material. The word
 *   `fingerprint` cannot collide with a Region.
 * - `arrival/<SHA-256 of the wrapped bytes>/<account>/<region>/<key id>/<material id>` finds the keys that
 *   imported an HSM's export (see export-receipts.ts).
 */

import { type AccountId, accountRegionPrefix } from '@lockholm/base/ids';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';
import type { ErasureReceipt } from './backend.ts';
import type { KeyRecord } from './key.ts';
import type { StoredKey } from './key-lookup.ts';

/**
 * A place that holds the material, and the key that protects it there (`clear` for none). `store` is the
 * database, and `domain-key` is the server's key under which the engine encrypts stored material. `outside`
 * represents the unknown parties that supplied imported material or had it before.
 */
export interface Holder {
  readonly place: 'engine' | 'store' | 'outside' | `hsm:${string}`;
  readonly under: 'clear' | 'domain-key' | 'hsm-key' | 'not-known';
}

/** Describes an import. The wrapped material is not kept, only its hash. */
export interface ImportRecord {
  readonly wrappingAlgorithm: string;
  /** SHA-256 of the wrapped bytes, hexadecimal. */
  readonly wrappedHash: string;
  /** SHA-256 of the public key (SPKI, DER) that they were wrapped under, hexadecimal. */
  readonly publicKeyHash: string;
  /**
   * The signed receipt of the HSM that wrapped it, in base64. Null if the material came from outside the
   * server.
   */
  readonly receipt: string | null;
  /** The exported key, as the receipt describes it. */
  readonly from?: HsmExportRecord;
}

/** A key that an HSM exported in wrapped form. */
export interface HsmExportRecord {
  readonly clusterId: string;
  readonly hsmId: string;
  /** The identifier that all copies of this material in HSMs share. */
  readonly lineage: string;
  /** The handle of the key in the HSMs, 16 hexadecimal digits. */
  readonly handle: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}

export interface LineageRecord {
  /**
   * `made`: generated here. `replicated`: copied from the primary of a multi-Region key. `deleted` and
   * `expired`: imported material was removed, on demand or at its expiry. `destroyed`: removed with its key.
   */
  readonly event: 'made' | 'replicated' | 'imported' | 'deleted' | 'expired' | 'destroyed';
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** The id of the corresponding event in the audit log. */
  readonly eventId: string;
  /** The holders of the material from this event on. */
  readonly holders: readonly Holder[];
  /** Equal for equal material within an account. Empty for removals and for material in HSMs. */
  readonly fingerprint: string;
  /** Present for `imported`. */
  readonly arrival?: ImportRecord;
  /** Present for `made` in HSMs. It identifies all copies of the material in HSMs. */
  readonly hsmLineage?: string;
  /** Present for `destroyed` if an HSM signed a receipt for the erasure. Base64. */
  readonly erasure?: string;
}

/** Append-only lineage records of key material. */
export const lineageTable = defineTable<LineageRecord>({
  name: 'lineage',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** The same table for uses in which only the ids matter, such as its indexes. */
export const lineageIds = lineageTable.as<object>();

type KeyName = Pick<KeyRecord, 'account' | 'region' | 'id'>;

const HELD_BY_ENGINE: readonly Holder[] = [
  { place: 'engine', under: 'clear' },
  { place: 'store', under: 'domain-key' },
];
const OUTSIDE: readonly Holder[] = [{ place: 'outside', under: 'not-known' }];

/** Returns the prefix of the ids of one material's lineage records. */
export const lineagePrefix = (key: KeyName, materialId: string): string =>
  `${accountRegionPrefix(key)}${key.id}/${materialId}/`;

const sortable = (value: number): string => String(value).padStart(15, '0');

function record(key: KeyName, materialId: string, value: LineageRecord, keyVersion?: number): RowsChange {
  const time = sortable(value.time);
  const name = keyVersion === undefined ? value.event : `${sortable(keyVersion)}-${value.event}`;
  const id = `${lineagePrefix(key, materialId)}${time}-${name}`;
  return lineageTable.insert(id, value);
}

interface When {
  readonly time: number;
  readonly eventId: string;
}

/** Returns the change that records material that the engine generated, and indexes its fingerprint. */
export const recordGenerated = (
  key: KeyName,
  materialId: string,
  fingerprint: string,
  { time, eventId }: When,
): RowsChange =>
  joinChanges(
    record(key, materialId, { event: 'made', time, eventId, holders: HELD_BY_ENGINE, fingerprint }),
    lineageIds.insert(fingerprintRowId(key, materialId, fingerprint), {}),
  );

/**
 * Returns the change that records material that was copied to a replica of a multi-Region key. An earlier
 * replica in the same Region may already have indexed its fingerprint.
 */
export async function recordReplicated(
  rows: Rows,
  key: KeyName,
  { materialId, fingerprint }: { readonly materialId: string; readonly fingerprint: string },
  { time, eventId }: When,
): Promise<RowsChange> {
  const value = { event: 'replicated', time, eventId, holders: HELD_BY_ENGINE, fingerprint } as const;
  return joinChanges(
    record(key, materialId, value),
    await indexOnce(rows, fingerprintRowId(key, materialId, fingerprint)),
  );
}

/** Returns the fingerprint of a material of the key. */
export async function fingerprintOf(rows: Rows, key: KeyName, materialId: string): Promise<string> {
  for await (const { value } of scanAll(rows, lineageTable, lineagePrefix(key, materialId)))
    if (value.fingerprint !== '') return value.fingerprint;
  throw new Error(`no lineage has the fingerprint of key material ${materialId}`);
}

/**
 * Records material that only the HSMs of a cluster have seen. It has no fingerprint, and is identified by the
 * HSMs' own identifier (`lineage`).
 */
export function recordGeneratedInHsm(
  key: KeyName,
  materialId: string,
  { clusterId, lineage }: { readonly clusterId: string; readonly lineage: string },
  { time, eventId }: When,
): RowsChange {
  const holders = [{ place: `hsm:${clusterId}`, under: 'hsm-key' }] as const;
  return record(key, materialId, {
    event: 'made',
    time,
    eventId,
    holders,
    fingerprint: '',
    hsmLineage: lineage,
  });
}

const fingerprintRowId = ({ account, region, id }: KeyName, materialId: string, fingerprint: string) =>
  `${account}/fingerprint/${fingerprint}/${region}/${id}/${materialId}`;

const indexOnce = async (rows: Rows, id: string): Promise<RowsChange> =>
  (await rows.get(lineageIds, id)) === undefined ? lineageIds.insert(id, {}) : {};

/**
 * Returns the change that records an import. `before` lists the earlier holders according to an HSM's
 * receipt. If there is no receipt, the earlier holder is `outside`. Holders recorded by earlier imports are
 * kept.
 */
export async function recordImported(
  rows: Rows,
  { value: key, version }: StoredKey,
  { materialId, fingerprint }: { readonly materialId: string; readonly fingerprint: string },
  arrival: ImportRecord,
  before: readonly Holder[] | undefined,
  { time, eventId }: When,
): Promise<RowsChange> {
  const known = await holdersElsewhere(rows, key, materialId);
  const others = new Map([...known, ...(before ?? OUTSIDE)].map((holder) => [holder.place, holder]));
  const holders = [...HELD_BY_ENGINE, ...others.values()];
  const value = { event: 'imported', time, eventId, holders, fingerprint, arrival } as const;
  return joinChanges(
    record(key, materialId, value, version + 1),
    await indexOnce(rows, fingerprintRowId(key, materialId, fingerprint)),
    await indexOnce(rows, arrivalRowId(arrival.wrappedHash, key, materialId)),
  );
}

const arrivalPrefix = (wrappedHash: string): string => `arrival/${wrappedHash}/`;
const arrivalRowId = (wrappedHash: string, key: KeyName, materialId: string) =>
  `${arrivalPrefix(wrappedHash)}${accountRegionPrefix(key)}${key.id}/${materialId}`;

/**
 * Returns `<account>/<region>/<key id>/<material id>` of every key of this server that imported these wrapped
 * bytes.
 */
export const importsOf = (rows: Rows, wrappedHash: string): Promise<readonly string[]> =>
  Array.fromAsync(scanAll(rows, lineageIds, arrivalPrefix(wrappedHash)), ({ id }) =>
    id.slice(arrivalPrefix(wrappedHash).length),
  );

/** Yields every import on this server, including those of material that was deleted since. */
export async function* allImports(rows: Rows): AsyncGenerator<{ account: string; materialId: string }> {
  for await (const { id } of scanAll(rows, lineageIds, 'arrival/')) {
    const [account = '', _region, _key, materialId = ''] = id.split('/').slice(2);
    yield { account, materialId };
  }
}

/**
 * Returns the change that records the removal of material from the engine and the database. Other holders
 * stay on record, but HSMs are dropped if `erasure` confirms that all HSMs of the cluster have erased the
 * material.
 */
export async function recordDestroyed(
  rows: Rows,
  { value: key, version }: StoredKey,
  materialId: string,
  event: 'deleted' | 'expired' | 'destroyed',
  { time, eventId }: When,
  erasure?: ErasureReceipt,
): Promise<RowsChange> {
  const elsewhere = await holdersElsewhere(rows, key, materialId);
  const holders = elsewhere.filter(({ place }) => !(erasure?.everywhere && place.startsWith('hsm:')));
  const signed = erasure === undefined ? {} : { erasure: erasure.receipt };
  const value = { event, time, eventId, holders, fingerprint: '', ...signed };
  return record(key, materialId, value, event === 'destroyed' ? undefined : version + 1);
}

const isElsewhere = ({ place }: Holder): boolean => place !== 'engine' && place !== 'store';

/**
 * Returns every recorded holder other than the engine and the database. Lockholm cannot revoke their copies.
 */
async function holdersElsewhere(rows: Rows, key: KeyName, materialId: string): Promise<readonly Holder[]> {
  const found = new Map<string, Holder>();
  for await (const { value } of scanAll(rows, lineageTable, lineagePrefix(key, materialId)))
    for (const holder of value.holders.filter(isElsewhere)) found.set(holder.place, holder);
  return [...found.values()];
}

/** Returns a key's records by material id, oldest first. They outlive the key. */
export async function lineageOf(
  rows: Rows,
  key: KeyName,
): Promise<ReadonlyMap<string, readonly LineageRecord[]>> {
  const prefix = `${accountRegionPrefix(key)}${key.id}/`;
  const found = new Map<string, LineageRecord[]>();
  for await (const { id, value } of scanAll(rows, lineageTable, prefix)) {
    const materialId = id.slice(prefix.length).split('/')[0] ?? '';
    const records = found.get(materialId) ?? [];
    found.set(materialId, [...records, value]);
  }
  return found;
}

/** Returns `<region>/<key id>/<material id>` for every material of the account that has this fingerprint. */
export async function sameMaterial(
  rows: Rows,
  account: AccountId,
  fingerprint: string,
): Promise<readonly string[]> {
  const prefix = `${account}/fingerprint/${fingerprint}/`;
  return Array.fromAsync(scanAll(rows, lineageIds, prefix), ({ id }) => id.slice(prefix.length));
}
