/**
 * The S3 root key of an account. It is created on first use and stored as a token that only an engine opens.
 */

import { canonicalContext, type EncryptionContext } from '../../../../base/aws/encryption-context.ts';
import { type AccountId, assertDefined, newKeyId, PARTITION, parseAccountId } from '../../../../base/ids.ts';
import { type Binding, encodeBinding } from '../../../../keys/engine/protocol/binding.ts';
import type { Engine } from '../../../../keys/engine/protocol/messages.ts';
import { toAccountOfId } from '../../../platform/database/charges.ts';
import { ignoreConflict } from '../../../platform/database/conflict.ts';
import type { Rows, RowsChange, Stored } from '../../../platform/database/rows-contract.ts';
import { defineTable } from '../../../platform/database/table.ts';

/** A row of the table `s3-root`, whose id is the account. */
export interface S3Root {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** Base64. */
  readonly token: string;
}

/** The token of an account's S3 root: `<account>`. */
export const s3RootTable = defineTable<S3Root>({
  name: 's3-root',
  sinceSchema: 9,
  secret: 's3-root',
  backup: 'sync',
  isDeciding: true,
  // Data keys that are encrypted under a root may still be in memory.
  onReset: 'keep',
  token: { binding: ({ id, value }) => s3RootBinding(id, value) },
  files: 'none',
  charges: toAccountOfId,
});

/** Returns the binding of the root's token. One root serves all Regions. */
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
  /** Commits a new root together with its journal event. */
  readonly commitRoot: (account: AccountId, root: S3Root, change: RowsChange) => Promise<void>;
  readonly now: () => number;
}

export interface WrappedDataKey {
  readonly plaintext: Uint8Array;
  readonly wrapped: Uint8Array;
}

/** Has the engine generate and unwrap data keys under the S3 roots of accounts. */
export class S3Roots {
  readonly #parts: S3RootParts;
  readonly #encoded = new WeakMap<Stored<S3Root>, ReturnType<typeof bound>>();

  constructor(parts: S3RootParts) {
    this.#parts = parts;
  }

  /** Generates a 32-byte data key, which the caller erases. */
  async generate(account: AccountId, context: EncryptionContext): Promise<WrappedDataKey> {
    const root = this.#peek(account) ?? (await this.#get(account)) ?? (await this.#create(account));
    const { binding, token } = this.#encoded.getOrInsertComputed(root, bound);
    return this.#parts.engine.call('generateS3DataKey', {
      binding,
      token,
      context: canonicalContext(context),
    });
  }

  /**
   * Decrypts a data key, which the caller erases. Rejects if it belongs to another account, bucket or object.
   */
  async unwrap(account: AccountId, wrapped: Uint8Array, context: EncryptionContext): Promise<Uint8Array> {
    const root = assertDefined(
      this.#peek(account) ?? (await this.#get(account)),
      'account without an S3 root',
    );
    const { binding, token } = this.#encoded.getOrInsertComputed(root, bound);
    const request = { binding, token, wrapped, context: canonicalContext(context) };
    return (await this.#parts.engine.call('unwrapS3DataKey', request)).plaintext;
  }

  #peek(account: AccountId): Stored<S3Root> | undefined {
    return this.#parts.rows.peek(s3RootTable, account);
  }

  #get(account: AccountId): Promise<Stored<S3Root> | undefined> {
    return this.#parts.rows.get(s3RootTable, account);
  }

  async #create(account: AccountId): Promise<Stored<S3Root>> {
    const { engine, commitRoot, now } = this.#parts;
    const id = newKeyId();
    const { token } = await engine.call('createS3Root', {
      binding: encodeBinding(s3RootBinding(account, { id })),
    });
    const root: S3Root = { id, created: now(), token: Buffer.from(token).toString('base64') };
    // A conflict means that a concurrent call created the root.
    await commitRoot(account, root, s3RootTable.insert(account, root)).catch(ignoreConflict);
    return assertDefined(await this.#get(account), 'S3 root');
  }
}

/** The bytes are kept as long as the row, so they are copied out of Node's pool. */
const bound = ({ id, value }: Stored<S3Root>) => ({
  binding: new Uint8Array(encodeBinding(s3RootBinding(assertDefined(parseAccountId(id), 'account'), value))),
  token: new Uint8Array(Buffer.from(value.token, 'base64')),
});
