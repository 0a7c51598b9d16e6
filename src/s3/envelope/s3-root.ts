/**
 * The S3 root keys, which protect an account's SSE-S3 data keys and its bucket keys (which encrypt object
 * metadata). Each root key is stored as a token, an encrypted form that only the key engine can decrypt.
 *
 * An account's first root key is created on first use. Each rotation of the server's seal adds another, which
 * is then used for new data keys.
 */

import { canonicalContext, type EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { type AccountId, assertDefined, newKeyId, PARTITION, parseAccountId } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import { ignoreConflict } from '@lockholm/platform/database/conflict';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { defineRenewedTable, joinChanges } from '@lockholm/platform/database/table';

export interface S3Root {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** Base64. */
  readonly token: string;
  /**
   * The current root key and the number of the seal's rotation for which it was made. Set only in the first
   * root key's row.
   */
  readonly current?: { readonly id: string; readonly sealGeneration: number };
}

/**
 * The S3 root keys. An account's first root key has the row id `<account>`, and later ones `<account>/<root
 * id>`.
 */
export const s3RootTable = defineRenewedTable<S3Root>({
  name: 's3-root',
  sinceSchema: 16,
  secret: { kind: 's3-root', renewal: 'by-server' },
  backup: 'sync',
  isDeciding: true,
  // A reset of a development server keeps the root keys, because data keys that are wrapped under them may
  // still be in memory.
  onReset: 'keep',
  token: { binding: ({ id, value }) => s3RootBinding(accountOfRoot(id), value) },
  files: 'none',
  charges: toAccountOfId,
});

export const accountOfRoot = (rowId: string): AccountId =>
  assertDefined(parseAccountId(rowId.split('/', 1)[0] ?? ''), 'account');

/** Returns the identity to which the root key's token is bound. One root key serves all Regions. */
export const s3RootBinding = (account: string, { id }: Pick<S3Root, 'id'>): Binding => ({
  kind: 's3-root',
  partition: PARTITION,
  account,
  region: '*',
  keyId: id,
  materialId: '',
  keySpec: '',
  usage: '',
  origin: '',
});

export interface S3RootParts {
  readonly rows: Rows;
  readonly engine: Engine;
  /** Commits a new root together with its audit event. */
  readonly commitRoot: (account: AccountId, root: S3Root, change: RowsChange) => Promise<void>;
  readonly now: () => number;
}

export interface WrappedDataKey {
  readonly plaintext: Uint8Array;
  readonly wrapped: Uint8Array;
  /** The id of the root key that wrapped the data key. Undefined for the account's first root key. */
  readonly root: string | undefined;
}

/** Generates and unwraps data keys under the S3 root keys, by calling the key engine. */
export class S3Roots {
  readonly #parts: S3RootParts;
  readonly #encoded = new WeakMap<Stored<S3Root>, ReturnType<typeof encodeRootForEngine>>();

  constructor(parts: S3RootParts) {
    this.#parts = parts;
  }

  /** Generates a 32-byte data key under the current root. The caller erases it. */
  async generate(account: AccountId, context: EncryptionContext): Promise<WrappedDataKey> {
    const first = (await this.#find(account)) ?? (await this.#createFirst(account));
    const root = first.value.current?.id;
    const stored = root === undefined ? first : await this.#find(`${account}/${root}`);
    const { binding, token } = this.#encoded.getOrInsertComputed(
      assertDefined(stored, 'S3 root'),
      encodeRootForEngine,
    );
    const request = { binding, token, context: canonicalContext(context) };
    return { ...(await this.#parts.engine.call('generateS3DataKey', request)), root };
  }

  /**
   * Decrypts a data key, which the caller erases. Rejects if it belongs to another account, bucket or object.
   */
  async unwrap(account: AccountId, wrapped: Uint8Array, context: EncryptionContext): Promise<Uint8Array> {
    const first = assertDefined(await this.#find(account), 'account without an S3 root');
    const id = first.value.current === undefined ? first.value.id : rootIdOf(wrapped);
    // If the account has no such root, the engine refuses the data key like any other damaged one.
    const root = id === first.value.id ? first : ((await this.#find(`${account}/${id}`)) ?? first);
    const { binding, token } = this.#encoded.getOrInsertComputed(root, encodeRootForEngine);
    const request = { binding, token, wrapped, context: canonicalContext(context) };
    return (await this.#parts.engine.call('unwrapS3DataKey', request)).plaintext;
  }

  /**
   * Returns the id of the root for new data keys, or undefined if the account still uses its first root key.
   */
  async current(account: AccountId): Promise<string | undefined> {
    return (await this.#find(account))?.value.current?.id;
  }

  /** Adds a root and makes it the current one, unless that was done for this rotation of the seal. */
  async renew(account: AccountId, sealGeneration: number): Promise<void> {
    const first = await this.#find(account);
    if (first === undefined || first.value.current?.sealGeneration === sealGeneration) return;
    const root = await this.#newRoot(account);
    const change = joinChanges(
      s3RootTable.insert(`${account}/${root.id}`, root),
      s3RootTable.update(first, { ...first.value, current: { id: root.id, sealGeneration } }),
    );
    await this.#parts.commitRoot(account, root, change);
  }

  #find(rowId: string): MaybePromise<Stored<S3Root> | undefined> {
    const { rows } = this.#parts;
    return rows.peek(s3RootTable, rowId) ?? rows.get(s3RootTable, rowId);
  }

  async #createFirst(account: AccountId): Promise<Stored<S3Root>> {
    const root = await this.#newRoot(account);
    // A conflict means that a concurrent call created the root.
    await this.#parts.commitRoot(account, root, s3RootTable.insert(account, root)).catch(ignoreConflict);
    return assertDefined(await this.#find(account), 'S3 root');
  }

  async #newRoot(account: AccountId): Promise<S3Root> {
    const { engine, now } = this.#parts;
    const id = newKeyId();
    const { token } = await engine.call('createS3Root', {
      binding: encodeBinding(s3RootBinding(account, { id })),
    });
    return { id, created: now(), token: Buffer.from(token).toString('base64') };
  }
}

/**
 * Returns the id of the root key that wrapped a data key. The id is the 16-byte UUID after the scheme byte.
 */
const rootIdOf = (wrapped: Uint8Array): string =>
  wrapped
    .subarray(1, 17)
    .toHex()
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

/**
 * Encodes a root key for the engine. The result is cached, so the bytes are copied out of Node's buffer pool.
 */
const encodeRootForEngine = ({ id, value }: Stored<S3Root>) => ({
  binding: new Uint8Array(encodeBinding(s3RootBinding(accountOfRoot(id), value))),
  token: new Uint8Array(Buffer.from(value.token, 'base64')),
});
