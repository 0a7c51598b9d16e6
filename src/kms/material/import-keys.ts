/**
 * Issues and looks up the wrapping keys for importing key material (BYOK).
 *
 * An import key is an RSA private key that can unwrap material for one KMS key, once and within a day. The
 * client gets its public key, and an *import token* that identifies it. Import keys are rows of the database
 * table `import-key`, `<account>/<region>/<key id>/<hash of the public key>`, and are excluded from backups.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';
import { expiredImportToken, foreignImportToken, invalidImportToken, throttled } from '../errors.ts';
import type { ImportBackend, ImportKey, Wrapping } from '../model/backend.ts';
import { type KeyRecord, keyRowId, keyTable } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { timers } from '../model/timers.ts';
import { importKeyBinding } from './engine-imports.ts';
import { encodeImportToken, parseImportToken } from './import-token.ts';

/** How long an import key is valid (KMS API reference, "GetParametersForImport"). */
const VALID_MS = DAY_MS;
/** The limit of pending key generations per account. Each can occupy a processor for seconds. */
const MAX_PENDING = 4;
const refusal = () =>
  throttled('You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.');

/** A stored import key. */
export interface ImportKeyRow extends Wrapping {
  /** The private key, encrypted so that only the engine can use it, in base64. It is not the import token. */
  readonly token: string;
  /** Milliseconds since the epoch. */
  readonly validTo: number;
}

/** The encrypted private import keys: `<account>/<region>/<key id>/<hash of the public key>`. */
export const importKeyTable = defineTable<ImportKeyRow>({
  name: 'import-key',
  sinceSchema: 16,
  secret: {
    kind: 'import-key',
    renewal: { notNeeded: 'A rotation of the seal ends all import tokens, so no import uses it again.' },
  },
  backup: 'never',
  isDeciding: false,
  onReset: 'clear',
  token: {
    async binding({ id, value }, rows) {
      const end = id.lastIndexOf('/');
      const owner = await rows.get(keyTable, id.slice(0, end));
      return owner && importKeyBinding(owner.value, value, id.slice(end + 1));
    },
  },
  files: 'none',
  charges: toAccountOfId,
});
export interface FoundImportKey {
  readonly importKey: ImportKey;
  /** The change that deletes the import key, to be committed with the import. */
  readonly spend: RowsChange;
}

const importKeyRowId = (key: Pick<KeyRecord, 'account' | 'region' | 'id'>, publicKeyHash: string): string =>
  `${keyRowId(key, key.id)}/${publicKeyHash}`;

/** Issues import keys with their import tokens, and verifies the tokens that clients present. */
export class ImportKeys {
  readonly #rows: Rows;
  readonly #backend: ImportBackend;
  /** Limits the pending key generations of each account. The engine's client limits how many run at once. */
  readonly #generating = new FairQueue(Number.POSITIVE_INFINITY, { open: { max: MAX_PENDING, refusal } });

  constructor(rows: Rows, backend: ImportBackend) {
    this.#rows = rows;
    this.#backend = backend;
  }

  /**
   * Generates an import key and its import token. The returned change conflicts if the KMS key was modified
   * meanwhile.
   */
  async create(stored: StoredKey, wrapping: Wrapping, time: number) {
    const key = stored.value;
    const { publicKey, publicKeyHash, token } = await this.#generating.run(key.account, () =>
      this.#backend.createKey(key, wrapping),
    );
    const validTo = time + VALID_MS;
    const id = importKeyRowId(key, publicKeyHash);
    const content = encodeImportToken({ ...wrapping, validTo, publicKeyHash });
    const mac = await this.#backend.authenticate(id, content);
    const value: ImportKeyRow = { ...wrapping, token: Buffer.from(token).toString('base64'), validTo };
    const change = joinChanges(
      keyTable.expect(stored),
      importKeyTable.insert(id, value),
      timers.dropImportKeyAt(key, publicKeyHash, validTo),
    );
    return { publicKey, publicKeyHash, importToken: Buffer.concat([content, mac]), validTo, change };
  }

  /**
   * Returns the import key that a client's token names. Rejects with ExpiredImportTokenException, or with
   * InvalidImportTokenException if the token is forged, already used, or for another key.
   */
  async find(key: KeyRecord, token: Uint8Array, time: number): Promise<FoundImportKey> {
    const parsed = parseImportToken(token);
    if (parsed === undefined) throw foreignImportToken();
    const { facts, content, mac } = parsed;
    const id = importKeyRowId(key, facts.publicKeyHash);
    if (!(await this.#backend.isAuthentic(id, content, mac))) throw foreignImportToken();
    if (facts.validTo <= time) throw expiredImportToken('The import token is expired.');
    const stored = await this.#rows.get(importKeyTable, id);
    if (stored === undefined)
      throw invalidImportToken(
        'The import token was used already, or was issued before a backup was restored.',
      );
    const { keySpec, algorithm, validTo } = stored.value;
    // Compare the expiry with the stored one. The MAC alone does not prove it, because every old copy of the
    // engines' own keys (the domain state) contains the MAC key.
    if (facts.validTo !== validTo) throw foreignImportToken();
    return {
      importKey: {
        keySpec,
        algorithm,
        publicKeyHash: facts.publicKeyHash,
        token: Buffer.from(stored.value.token, 'base64'),
      },
      spend: importKeyTable.delete(stored),
    };
  }

  /** Returns the change that deletes an import key, or undefined if it no longer exists. */
  async drop(
    key: Pick<KeyRecord, 'account' | 'region' | 'id'>,
    publicKeyHash: string,
  ): Promise<RowsChange | undefined> {
    const id = importKeyRowId(key, publicKeyHash);
    const stored = await this.#rows.get(importKeyTable, id);
    return stored && importKeyTable.delete(stored);
  }

  /** Returns the change that deletes all import keys of a KMS key. */
  async dropAll(key: KeyRecord): Promise<RowsChange> {
    const found = scanAll(this.#rows, importKeyTable, `${keyRowId(key, key.id)}/`);
    return joinChanges(await Array.fromAsync(found, importKeyTable.delete));
  }
}
