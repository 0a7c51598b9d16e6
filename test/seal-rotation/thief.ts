/**
 * A thief who keeps every secret that a seal and a backup yield. It uses no server to decrypt, and tries each
 * of its keys on everything, whatever a row says about its key.
 */

import assert from 'node:assert/strict';
import { createDecipheriv, createSecretKey, type KeyObject } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { canonicalContext, type EncryptionContext } from '../../src/base/aws/encryption-context.ts';
import { gcmOpen } from '../../src/base/crypto/gcm.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { contextOf } from '../../src/ebs/model/data-keys.ts';
import { FIRST_KEY_NUMBER, identityOf, presharedKeyOf } from '../../src/ebs/model/key-holders.ts';
import { volumeTable } from '../../src/ebs/model/rows.ts';
import { sessionSecret } from '../../src/keys/engine/algorithms/access-key/session.ts';
import { unwrapDataKey } from '../../src/keys/engine/algorithms/s3-root/data-key.ts';
import { openMessage } from '../../src/keys/engine/algorithms/symmetric/message.ts';
import { type DomainState, openDomainState } from '../../src/keys/engine/domain-state.ts';
import type { OpenedToken } from '../../src/keys/engine/opened-tokens.ts';
import { type Binding, encodeBinding } from '../../src/keys/engine/protocol/binding.ts';
import { openToken } from '../../src/keys/engine/tokens.ts';
import { loadSeal, openByFile } from '../../src/keys/seal/file/file.ts';
import { materialBinding } from '../../src/kms/material/engine.ts';
import { materialTable } from '../../src/kms/material/rows.ts';
import { keyTable } from '../../src/kms/model/key.ts';
import { accessKeyBinding, accessKeyTable } from '../../src/platform/auth/access-keys.ts';
import { encodeSession } from '../../src/platform/auth/session.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import { scanAll } from '../../src/platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import type { Table } from '../../src/platform/database/table.ts';
import { chunkNonce, HEADER_SIZE, manifestOffset, parseHeader } from '../../src/s3/envelope/layout.ts';
import { ObjectKey } from '../../src/s3/envelope/object-key.ts';
import { accountOfRoot, s3RootBinding, s3RootTable } from '../../src/s3/envelope/s3-root.ts';
import { bindingOf, contentFile, objectTable } from '../../src/s3/model/rows.ts';
import { decodeState } from '../../src/seal-rotation/domain-keys/state-row.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { isTlsRefusal, NbdClient } from '../support/nbd-client.ts';

export const SECTOR_SIZE = 4096;
const SLOT_SIZE = 512 * 1024;
/** It derives connection keys for this many holders, most of whom do not exist yet. */
const HOLDERS = 6;
const SECRET = /secret [\w /-]+\./g;

/** Returns a plaintext that the thief recognises. */
export const secretText = (name: string): string => `secret ${name}.`;
export const secretsIn = (text: string): readonly string[] => text.match(SECRET) ?? [];

const fromBase64 = (text: string): Buffer => Buffer.from(text, 'base64');

/** Returns a list of the result, or an empty one if a key does not fit. */
function attempt<T>(decrypt: () => T | undefined): readonly T[] {
  try {
    const result = decrypt();
    return result === undefined ? [] : [result];
  } catch {
    return [];
  }
}

async function rowsOf<Value extends object>(data: string, table: Table<Value>) {
  using rows = openUnverifiedRows(databasePath(data), true);
  return await Array.fromAsync(scanAll(rows, table, ''));
}

export class Thief {
  /** The credentials that it has taken, computed or created, by a description. */
  readonly credentials = new Map<string, S3Options>();
  readonly #domain: DomainState;
  readonly #materials = new Map<string, KeyObject>();
  readonly #roots = new Map<string, OpenedToken>();
  readonly #volumeKeys = new Map<string, Buffer>();
  readonly #connectionKeys: { volume: string; identity: string; psk: Buffer }[] = [];

  private constructor(domain: DomainState) {
    this.#domain = domain;
  }

  /** `data` is a folder into which the backup was restored. */
  static async steal(seal: string, data: string): Promise<Thief> {
    using db = new DatabaseSync(databasePath(data));
    const row = db
      .prepare(`SELECT tbl AS "table", id, version, content, mac FROM row WHERE tbl = 'domain'`)
      .get();
    const root = openByFile(loadSeal(seal).seal).root;
    const thief = new Thief(openDomainState(root, decodeState(row as unknown as Row).blob) ?? assert.fail());
    await thief.#takeKeys(data);
    for (const {
      value: { id: volume, attachment },
    } of await rowsOf(data, volumeTable)) {
      const key = thief.#volumeKeys.get(volume);
      if (attachment === undefined || key === undefined) continue;
      for (let number = FIRST_KEY_NUMBER; number < FIRST_KEY_NUMBER + HOLDERS; number++) {
        const psk = presharedKeyOf(key, attachment, number);
        thief.#connectionKeys.push({ volume, identity: identityOf(attachment, number), psk });
      }
    }
    return thief;
  }

  /** Computes a session of an account's root from the stolen session key. */
  forgeSession(account: Parameters<typeof encodeSession>[0]['account']): S3Options {
    const { sessionKeys } = this.#domain;
    const [accessKeyId, key] = ['ASIAAAAAAAAAAAAAAAAA', sessionKeys[0]?.id ?? 0];
    const issued = Math.floor(Date.now() / 1000);
    const claims = {
      accessKeyId,
      type: 'Root',
      account,
      source: '',
      key,
      issued,
      expires: issued + 3600,
    } as const;
    const sessionToken = encodeSession(claims);
    const secretAccessKey = sessionSecret(sessionKeys, key, Buffer.from(sessionToken)).toString();
    const credentials = { accessKeyId, secretAccessKey, sessionToken };
    return { credentials };
  }

  /** Returns the secret texts that it can decrypt from the present files of a data folder. */
  async readFiles(data: string): Promise<readonly string[]> {
    await this.#takeKeys(data);
    return [...(await this.#readObjects(data)), ...this.#readVolumes(data)].flatMap(secretsIn);
  }

  /** Connects to a volume host with a key that it derived from the backup. Undefined if all are refused. */
  async connect(port: number): Promise<NbdClient | undefined> {
    for (const { volume, ...key } of this.#connectionKeys) {
      const client = await NbdClient.open({ port, ...key }, volume).catch((error) =>
        assert.ok(isTlsRefusal(error), error),
      );
      if (client) return client;
    }
    return undefined;
  }

  /** Adds every secret of the database that those which it has can open. */
  async #takeKeys(data: string): Promise<void> {
    const open = (binding: Binding, token: string) =>
      attempt(() => openToken(this.#domain.keys, binding.kind, encodeBinding(binding), fromBase64(token)));
    for (const { id, value } of await rowsOf(data, accessKeyTable))
      for (const secret of open(accessKeyBinding(id, value), value.token))
        this.credentials.set(id, { credentials: { accessKeyId: id, secretAccessKey: secret.toString() } });
    for (const { id, value } of await rowsOf(data, s3RootTable)) {
      const binding = s3RootBinding(accountOfRoot(id), value);
      for (const secret of open(binding, value.token))
        this.#roots.set(id, { binding, secret: createSecretKey(secret) } as OpenedToken);
    }
    const keys = await rowsOf(data, keyTable);
    for (const { id, value } of await rowsOf(data, materialTable)) {
      const key = keys.find((each) => id.startsWith(`${each.id}/`)) ?? assert.fail(id);
      for (const secret of open(materialBinding(key.value, id.slice(key.id.length + 1)), value.token))
        this.#materials.set(id, createSecretKey(secret));
    }
    for (const {
      value: { id, dataKey },
    } of await rowsOf(data, volumeTable))
      for (const key of dataKey ? this.#unwrap(dataKey.wrapped, contextOf(dataKey)) : [])
        this.#volumeKeys.set(id, key);
  }

  #unwrap(wrapped: string, context: EncryptionContext): readonly Buffer[] {
    const [blob, bound] = [fromBase64(wrapped), canonicalContext(context)];
    return [
      ...[...this.#materials.values()].flatMap((each) => attempt(() => openMessage(each, blob, bound))),
      ...[...this.#roots.values()].flatMap((each) => attempt(() => unwrapDataKey(each, blob, bound))),
    ];
  }

  /** The objects have one chunk and one layer. */
  async #readObjects(data: string): Promise<readonly string[]> {
    return (await rowsOf(data, objectTable)).flatMap(({ id, value: row }) => {
      const { wrap, generation, place, size } = row;
      const [bucket = '', ...key] = id.split('/');
      if (wrap.by === 'customer') return [];
      const binding = bindingOf(bucket, key.join('/'), generation);
      const file = readFileSync(join(data, contentFile(row).path)).subarray(place?.at ?? 0);
      const { salt } = parseHeader(file.subarray(0, HEADER_SIZE)) ?? assert.fail(id);
      const chunk = file.subarray(HEADER_SIZE, manifestOffset(size));
      return [bucket, id]
        .flatMap((name) => this.#unwrap(wrap.dataKey, { 'aws:s3:arn': `arn:aws:s3:::${name}` }))
        .flatMap((dataKey) => ObjectKey.unwrap(dataKey, fromBase64(wrap.objectKey), binding) ?? [])
        .map((objectKey) => gcmOpen(objectKey.streamKey(salt).key, chunkNonce(0, true), Buffer.of(), chunk))
        .map(String);
    });
  }

  /** Tries the first sector of every slot as sector 0 of a volume, whose tweak is zero. */
  #readVolumes(data: string): readonly string[] {
    return globSync(join(data, 'volumes/*/slots-*')).flatMap((path) => {
      const slots = readFileSync(path);
      const sectors = Array.from({ length: Math.ceil(slots.length / SLOT_SIZE) }, (_, slot) =>
        slots.subarray(slot * SLOT_SIZE, slot * SLOT_SIZE + SECTOR_SIZE),
      );
      return sectors.flatMap((sector) =>
        [...this.#volumeKeys.values()].map((key) =>
          createDecipheriv('aes-256-xts', createSecretKey(key), Buffer.alloc(16))
            .update(sector)
            .toString('latin1'),
        ),
      );
    });
  }
}
