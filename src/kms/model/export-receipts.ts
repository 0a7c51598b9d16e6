/**
 * Records keys that were exported from HSMs or unwrapped into them, so that the custody report can trace
 * imported KMS key material to its source.
 *
 * The database table `export-receipt` holds the verified receipts (statements that an HSM has signed) for
 * keys that an HSM wrapped under a KMS import key. Its ids are `<account>/<SHA-256 of the wrapped bytes>`. An
 * import of the same bytes finds the receipt, and thus the origin of the material.
 *
 * The table `lineage`, which records the history of key material, holds three more kinds of record. In their
 * ids, `<lineage>` is the identifier that all copies of an HSM key share.
 * - `<account>/hsm/<lineage>/<time>-<SHA-256 of the wrapped bytes>`: one export, whether or not a client
 *   submitted its receipt (cloudhsm/lifecycle/exports.ts).
 * - `export/<SHA-256 of the wrapped bytes>`: the same record, indexed by hash.
 * - `<account>/unwrapped/<lineage>`: a key that was brought into HSMs.
 *
 * These ids cannot collide with others, because their fixed words (`hsm`, `export` and `unwrapped`) are not
 * valid Regions or accounts.
 */

import type { AccountId } from '@lockholm/base/ids';
import type { KeyOrigin } from '@lockholm/keys/hsm/protocol/values';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';
import type { Holder, HsmExportRecord, ImportRecord } from './lineage.ts';
import { lineageTable } from './lineage.ts';

export interface ExportReceipt {
  /** SHA-256 of the public key (SPKI, DER) that the HSM wrapped under, hexadecimal. */
  readonly publicKeyHash: string;
  /** The places that held the key at the time of the export. They keep their copies. */
  readonly holders: readonly Holder[];
  /** The receipt as the HSM signed it, base64. */
  readonly signed: string;
  readonly from: HsmExportRecord;
}

/**
 * Signed statements of HSMs about keys that were exported from them:
 * `<account>/<SHA-256 of the wrapped bytes>`.
 */
export const exportReceiptTable = defineTable<ExportReceipt>({
  name: 'export-receipt',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** An HSM key that also exists, or once existed, outside the HSMs. */
export interface ExportedKey extends HsmExportRecord {
  /** `generated` means inside the cluster's HSMs. With any other origin, others may know the key. */
  readonly origin: KeyOrigin;
}
const exportedKeyTable = lineageTable.as<ExportedKey>();

/** One export of key material from an HSM. */
export interface Export extends ExportedKey {
  /** SHA-256 of the wrapped bytes, hexadecimal. */
  readonly wrappedHash: string;
  /**
   * The hash of the wrapping public key. It is absent if the material was wrapped under an HSM key, whose
   * users can unwrap it again as a key of unknown origin.
   */
  readonly publicKeyHash?: string;
  /** Set if the key's owner read it in plaintext instead of wrapping it. */
  readonly isInClear?: true;
  /** Set if the key has only ever been exported under trusted wrapping keys. */
  readonly isTrustedWrap?: true;
  /**
   * Set if an HSM host that this account runs itself reported the export. Such a machine can invent exports,
   * so its reports prove nothing to other accounts.
   */
  readonly claimedBy?: AccountId;
}
const exportTable = lineageTable.as<Export>();

const exportReceiptRowId = (account: AccountId, wrappedHash: string): string => `${account}/${wrappedHash}`;

const exportsPrefix = (account: AccountId, lineage: string): string => `${account}/hsm/${lineage}/`;

/**
 * Returns the change that records a receipt, or an empty one if it is already recorded. The caller MUST have
 * verified its signature (keys/hsm/protocol/receipts.ts, `readReceipt`). `account` imports the key; `owner`
 * owns the cluster.
 */
export async function recordExportReceipt(
  rows: Rows,
  account: AccountId,
  wrappedHash: string,
  receipt: ExportReceipt,
  owner = account,
): Promise<RowsChange> {
  const id = exportReceiptRowId(account, wrappedHash);
  if ((await rows.get(exportReceiptTable, id)) !== undefined) return {};
  const { from, publicKeyHash } = receipt;
  const left = await recordExport(rows, owner, {
    ...from,
    wrappedHash,
    publicKeyHash,
    origin: 'generated',
  });
  return joinChanges(exportReceiptTable.insert(id, receipt), left);
}

/**
 * Returns the change that records an export that an HSM signed, or an empty one if it is already recorded.
 * `account` owns the cluster.
 */
export async function recordExport(rows: Rows, account: AccountId, left: Export): Promise<RowsChange> {
  const time = String(left.time).padStart(15, '0');
  const id = `${exportsPrefix(account, left.lineage)}${time}-${left.wrappedHash}`;
  const insertIfMissing = async (rowId: string) =>
    (await rows.get(exportTable, rowId)) === undefined ? exportTable.insert(rowId, left) : {};
  return joinChanges(await Promise.all([id, exportRowId(left.wrappedHash)].map(insertIfMissing)));
}

const exportRowId = (wrappedHash: string): string => `export/${wrappedHash}`;

/**
 * Finds an export by the hash of the wrapped bytes. Returns undefined if no HSM of this server reported it.
 */
export async function findExport(rows: Rows, wrappedHash: string): Promise<Export | undefined> {
  return (await rows.get(exportTable, exportRowId(wrappedHash)))?.value;
}

/**
 * Returns the HSM export that an account's import came from, if that is proven. An import without a receipt
 * is matched to a recorded export by the hash of its bytes.
 */
export async function findImportSource(
  rows: Rows,
  account: AccountId,
  { from, wrappedHash }: ImportRecord,
): Promise<HsmExportRecord | undefined> {
  if (from !== undefined) return from;
  const source = await findExport(rows, wrappedHash);
  return source?.origin === 'generated' && (source.claimedBy ?? account) === account ? source : undefined;
}

/** Returns all recorded exports of a material, oldest first. */
export const exportsOf = (rows: Rows, account: AccountId, lineage: string): Promise<readonly Export[]> =>
  Array.fromAsync(scanAll(rows, exportTable, exportsPrefix(account, lineage)), ({ value }) => value);

/**
 * Returns the change that records an HSM key that was not generated in the HSMs, or an empty change if it is
 * already recorded.
 */
export async function recordUnwrapped(rows: Rows, account: AccountId, key: ExportedKey): Promise<RowsChange> {
  const id = `${account}/unwrapped/${key.lineage}`;
  if ((await rows.get(exportedKeyTable, id)) !== undefined) return {};
  return exportedKeyTable.insert(id, key);
}

/** Returns all records of keys that were exported from an account's HSMs or unwrapped into them. */
export const exportedKeysOf = async (rows: Rows, account: AccountId): Promise<readonly ExportedKey[]> => {
  const all = ['hsm', 'unwrapped'].map((kind) =>
    Array.fromAsync(scanAll(rows, exportedKeyTable, `${account}/${kind}/`), ({ value }) => value),
  );
  return (await Promise.all(all)).flat();
};

/**
 * Returns the receipt for the wrapped bytes, or undefined if there is none or it names another wrapping key.
 */
export async function findExportReceipt(
  rows: Rows,
  account: AccountId,
  wrappedHash: string,
  publicKeyHash: string,
): Promise<ExportReceipt | undefined> {
  const found = (await rows.get(exportReceiptTable, exportReceiptRowId(account, wrappedHash)))?.value;
  return found?.publicKeyHash === publicKeyHash ? found : undefined;
}
