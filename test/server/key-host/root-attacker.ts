/** What root on a machine can read, and the secrets that a test knows to look for there. */

import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { closeSync, openSync, readdirSync, readFileSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { databasePath } from '../../../src/base/files/data-files.ts';
import { openDomainState } from '../../../src/keys/engine/domain-state.ts';
import { type Binding, encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { openToken } from '../../../src/keys/engine/tokens.ts';
import { loadSeal, openByFile } from '../../../src/keys/seal/file/file.ts';
import { materialBinding } from '../../../src/kms/material/engine.ts';
import { materialTable } from '../../../src/kms/material/rows.ts';
import { keyTable } from '../../../src/kms/model/key.ts';
import type { Row } from '../../../src/platform/database/contract.ts';
import { scanAll } from '../../../src/platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../../src/platform/database/sqlite/inspect.ts';
import { accountOfRoot, s3RootBinding, s3RootTable } from '../../../src/s3/envelope/s3-root.ts';
import { decodeState } from '../../../src/seal-rotation/domain-keys/state-row.ts';
import { descendantsOf } from '../../system/chaos/processes.ts';

interface StoredToken {
  /** The key spec, or `S3 root`. */
  readonly name: string;
  readonly facts: Binding;
  readonly binding: Buffer;
  readonly token: Buffer;
}

/** Returns the domain state and the tokens in a server's database. Reading them needs no key. */
export async function readDatabase(data: string) {
  const tokens: StoredToken[] = [];
  const add = (name: string, facts: Binding, token: string) =>
    tokens.push({ name, facts, binding: encodeBinding(facts), token: Buffer.from(token, 'base64') });
  using rows = openUnverifiedRows(databasePath(data), true);
  for (const key of await Array.fromAsync(scanAll(rows, keyTable, '')))
    for await (const { id, value } of scanAll(rows, materialTable, `${key.id}/`)) {
      const facts = materialBinding(key.value, id.slice(key.id.length + 1));
      add(facts.keySpec, facts, value.token);
    }
  for await (const { id, value } of scanAll(rows, s3RootTable, ''))
    add('S3 root', s3RootBinding(accountOfRoot(id), value), value.token);
  using db = new DatabaseSync(databasePath(data), { readOnly: true });
  const row = db
    .prepare(`SELECT tbl AS "table", id, version, content, mac FROM row WHERE tbl = 'domain'`)
    .get();
  return { blob: decodeState(row as unknown as Row).blob, tokens };
}

/** Returns the secrets that the promise is about, by their names. Only the test has the seal. */
export async function knownSecrets(seal: string, data: string): Promise<ReadonlyMap<string, Buffer>> {
  const { root } = openByFile(loadSeal(seal).seal);
  const { blob, tokens } = await readDatabase(data);
  const domain = openDomainState(root, blob) ?? assert.fail();
  return new Map([
    ['root key', root.export()],
    ['domain key', domain.current.key.export()],
    ...tokens.map(
      ({ name, facts, binding, token }) =>
        [name, privatePart(openToken(domain.keys, facts.kind, binding, token))] as const,
    ),
  ]);
}

/** A key pair is stored as PKCS #8, which has public parts too. */
function privatePart(secret: Buffer): Buffer {
  try {
    const { d } = createPrivateKey({ key: secret, format: 'der', type: 'pkcs8' }).export({ format: 'jwk' });
    if (d !== undefined) return Buffer.from(d, 'base64url').subarray(0, 32);
  } catch {
    // It is a symmetric key, or a seed.
  }
  return secret.subarray(-32);
}

export function* filesIn(folder: string): Generator<Buffer> {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true }))
    try {
      if (entry.isFile()) yield readFileSync(join(entry.parentPath, entry.name));
    } catch (error) {
      // The running server has renamed it meanwhile.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
}

/** Yields the writable memory of a process and of its descendants: proc_pid_smaps(5). */
export function* memoryOf(root: number): Generator<Buffer> {
  for (const pid of descendantsOf(root)) {
    const memory = openSync(`/proc/${pid}/mem`, 'r');
    for (const mapping of readFileSync(`/proc/${pid}/smaps`, 'latin1').split(/\n(?=[0-9a-f]+-)/)) {
      const [, start, end] = /^([0-9a-f]+)-([0-9a-f]+) rw/.exec(mapping) ?? [];
      const isUntouched = /^Rss: +0 kB/m.test(mapping) && /^Swap: +0 kB/m.test(mapping);
      if (start !== undefined && !isUntouched)
        yield* readRange(memory, BigInt(`0x${start}`), BigInt(`0x${end}`));
    }
    closeSync(memory);
  }
}

const PIECE = 1024 * 1024;
/** Pieces overlap, so that a secret is whole in one of them. */
const OVERLAP = 128;
const ZEROS = Buffer.alloc(PIECE + OVERLAP);

function* readRange(memory: number, start: bigint, end: bigint): Generator<Buffer> {
  const buffer = Buffer.alloc(PIECE + OVERLAP);
  for (let at = start; at < end; at += BigInt(PIECE)) {
    let size: number;
    try {
      size = readSync(memory, buffer, 0, Math.min(buffer.length, Number(end - at)), at);
    } catch {
      // The process has unmapped it meanwhile.
      return;
    }
    if (!buffer.equals(ZEROS)) yield buffer.subarray(0, size);
  }
}

/** Returns the names of the secrets that occur in the loot: as bytes, in base64 or in hexadecimal. */
export function findSecrets(secrets: ReadonlyMap<string, Buffer>, loot: Iterable<Buffer>): readonly string[] {
  const found = new Set<string>();
  const forms = [...secrets].flatMap(([name, secret]) =>
    [secret, secret.toString('base64', 0, 30), secret.toString('hex')].map((form) => ({
      name,
      form: Buffer.from(form),
    })),
  );
  for (const piece of loot)
    for (const { name, form } of forms) if (!found.has(name) && piece.includes(form)) found.add(name);
  return [...found].sort();
}
