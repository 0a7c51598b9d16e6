/**
 * Reads a copy of the data folder using only the formats in docs/internals/formats/, without a server or a
 * password. It can decrypt only what the seal in the folder protects.
 */

import { createSecretKey, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { canonicalContext } from '../../../src/base/aws/encryption-context.ts';
import { databasePath, objectsPath } from '../../../src/base/files/data-files.ts';
import { unwrapDataKey } from '../../../src/keys/engine/algorithms/s3-root/data-key.ts';
import { openMessage } from '../../../src/keys/engine/algorithms/symmetric/message.ts';
import { type DomainState, openDomainState } from '../../../src/keys/engine/domain-state.ts';
import { type Binding, encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { parseHeader } from '../../../src/keys/engine/protocol/ciphertext.ts';
import { openToken } from '../../../src/keys/engine/tokens.ts';
import { parseSeal } from '../../../src/keys/seal/file/format.ts';
import { materialBinding } from '../../../src/kms/material/engine.ts';
import { type MaterialRow, materialRowId } from '../../../src/kms/material/rows.ts';
import {
  type CredentialRow,
  credentialBinding,
  type KeyStoreRecord,
} from '../../../src/kms/model/cloudhsm-key-store.ts';
import type { KeyRecord } from '../../../src/kms/model/key.ts';
import type { Row, TableName } from '../../../src/platform/database/contract.ts';
import { decodeRow } from '../../../src/platform/database/row-content.ts';
import { Reads } from '../../../src/platform/database/sqlite/reads.ts';
import { inFile, inPack } from '../../../src/s3/content/file-bytes.ts';
import { ObjectKey } from '../../../src/s3/envelope/object-key.ts';
import { ObjectReader } from '../../../src/s3/envelope/reader.ts';
import { type S3Root, s3RootBinding } from '../../../src/s3/envelope/s3-root.ts';
import { bucketArn, CONTEXT_KEY, objectArn } from '../../../src/s3/model/names.ts';
import { type BucketRow, bindingOf, type ObjectRow } from '../../../src/s3/model/rows.ts';
import { decodeState } from '../../../src/seal-rotation/domain-keys/state-row.ts';
import { BUCKET } from '../common/arrangement.ts';
import { copyFolder } from './copy-folder.ts';

const TABLES = ['key', 'material', 's3-root', 'bucket', 'object', 'key-store', 'store-credential'] as const;
const MANY = 10_000;

/** Key material recovered from the folder, and the object's data key that it unwrapped. */
export interface OpenedMaterial {
  readonly bytes: Buffer;
  readonly dataKey: Buffer;
}

/** The inputs needed to have an HSM decrypt an object's data key. */
export interface InHsm {
  readonly key: KeyRecord;
  readonly wrapped: Buffer;
  readonly context: Buffer;
}

export class SeizedFolder {
  readonly path: string;
  readonly #rows = new Map<string, unknown>();
  readonly #domain: DomainState;

  /** Copies the folder of a server that may keep running. */
  static async take(data: string, path: string): Promise<SeizedFolder> {
    await copyFolder(data, path);
    return new SeizedFolder(path);
  }

  private constructor(path: string) {
    this.path = path;
    const db = new DatabaseSync(databasePath(path));
    try {
      const reads = new Reads(db);
      for (const table of TABLES)
        for (const row of reads.scan(table, '', { limit: MANY })) this.#keep(table, row);
      this.#domain = this.#open(reads.get('domain', 'state'));
    } finally {
      db.close();
    }
  }

  #keep(table: TableName, row: Row): void {
    this.#rows.set(`${table} ${row.id}`, decodeRow<unknown>(row).value);
  }

  #open(row: Row | undefined): DomainState {
    const seal = parseSeal(readFileSync(join(this.path, 'seal')));
    if (!('rootKey' in seal) || row === undefined)
      throw new Error('the folder has no seal or no domain state');
    const state = openDomainState(createSecretKey(seal.rootKey), decodeState(row).blob);
    if (state === undefined) throw new Error('the domain state does not open under the seal beside it');
    return state;
  }

  row<T>(table: (typeof TABLES)[number], id: string): T | undefined {
    return this.#rows.get(`${table} ${id}`) as T | undefined;
  }

  #token(binding: Binding, token: string): Buffer {
    const bytes = Buffer.from(token, 'base64');
    return openToken(this.#domain.keys, binding.kind, encodeBinding(binding), bytes);
  }

  object(key: string): ObjectRow {
    const row = this.row<ObjectRow>('object', `${BUCKET}/${key}`);
    if (row === undefined) throw new Error(`the folder has no object ${key}`);
    return row;
  }

  /** Recovers the key material that protects an object. Returns undefined if the material is in HSMs. */
  material(object: string): OpenedMaterial | undefined {
    const { wrap } = this.object(object);
    if (wrap.by === 'customer') throw new Error(`${object} is under a key of its client`);
    const wrapped = Buffer.from(wrap.dataKey, 'base64');
    return wrap.by === 's3-root' ? this.#s3Root(wrapped) : this.#keyMaterial(object, wrapped);
  }

  /** Unwraps an SSE-S3 data key, which is bound to the bucket. */
  #s3Root(wrapped: Buffer): OpenedMaterial | undefined {
    const account = this.row<BucketRow>('bucket', BUCKET)?.account ?? '';
    const root = this.row<S3Root>('s3-root', account);
    if (root === undefined) return undefined;
    const binding = s3RootBinding(account, root);
    const bytes = this.#token(binding, root.token);
    const encodedBinding = encodeBinding(binding);
    const opened = {
      token: Buffer.from(root.token, 'base64'),
      encodedBinding,
      binding,
      secret: handle(bytes),
    };
    return {
      bytes,
      dataKey: unwrapDataKey(opened, wrapped, canonicalContext({ [CONTEXT_KEY]: bucketArn(BUCKET) })),
    };
  }

  #keyMaterial(object: string, wrapped: Buffer): OpenedMaterial | undefined {
    const opened = this.decrypt(wrapped, contextOf(object));
    return opened && { bytes: opened.material, dataKey: opened.plaintext };
  }

  /** Decrypts a KMS ciphertext without KMS. Returns undefined if the material is in HSMs. */
  decrypt(ciphertext: Buffer, context: Uint8Array) {
    const { key, materialId } = this.#keyOf(ciphertext);
    const token = this.row<MaterialRow>('material', materialRowId(key, materialId))?.token;
    if (token === undefined) return undefined;
    const material = this.#token(materialBinding(key, materialId), token);
    const plaintext = openMessage(handle(material), ciphertext, context);
    if (plaintext === undefined) throw new Error('a ciphertext does not open under its material');
    return { material, plaintext };
  }

  #keyOf(wrapped: Buffer): { readonly key: KeyRecord; readonly materialId: string } {
    const header = parseHeader(wrapped);
    const key = header && this.row<KeyRecord>('key', `${header.account}/us-east-1/${header.keyId}`);
    if (header === undefined || key === undefined)
      throw new Error('a wrapped data key names no key of the folder');
    return { key, materialId: header.materialId };
  }

  /** Describes an object under a key in HSMs. */
  inHsm(object: string): InHsm {
    const { wrap } = this.object(object);
    if (wrap.by !== 'kms') throw new Error(`${object} is under no key of KMS`);
    const wrapped = Buffer.from(wrap.dataKey, 'base64');
    return { key: this.#keyOf(wrapped).key, wrapped, context: contextOf(object) };
  }

  keyStore({ key }: InHsm): KeyStoreRecord {
    const store = this.row<KeyStoreRecord>('key-store', `${key.account}/${key.region}/${key.inStore?.id}`);
    if (store === undefined) throw new Error('the folder has no key store of this key');
    return store;
  }

  /** Returns the password of `kmsuser` that KMS stored. */
  storePassword(store: KeyStoreRecord): string | undefined {
    const id = `${store.account}/${store.region}/${store.id}/current`;
    const row = this.row<CredentialRow>('store-credential', id);
    return row && this.#token(credentialBinding(store), row.token).toString('utf8');
  }

  /** Decrypts an object's content with its data key. */
  async read(object: string, dataKey: Uint8Array): Promise<Buffer> {
    const { generation, size, wrap, place } = this.object(object);
    const binding = bindingOf(BUCKET, object, generation);
    const key = ObjectKey.unwrap(dataKey, Buffer.from(wrap.objectKey, 'base64'), binding);
    if (key === undefined) throw new Error(`the key of ${object} does not open under that data key`);
    const file = place === undefined ? [generation.slice(0, 2), generation] : ['packs', place.pack];
    const path = join(objectsPath(this.path), ...file);
    const stored = place === undefined ? inFile(path) : inPack(path, place, generation);
    const reader = await ObjectReader.open({ stored, binding, size }, key);
    const range = { start: 0, end: size };
    const bytes = reader.bytes(range);
    if (bytes !== undefined) return Buffer.concat(bytes);
    return Buffer.concat((await Array.fromAsync(reader.read(range))).flat());
  }
}

const handle = (bytes: Buffer): KeyObject => createSecretKey(bytes);
const contextOf = (object: string): Buffer => canonicalContext({ [CONTEXT_KEY]: objectArn(BUCKET, object) });
