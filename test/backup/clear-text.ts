/** Reads the files of a backup in a folder, with and without the seal, and without the backup's own readers. */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { ignoreMissing } from '../../src/base/files/missing-files.ts';
import { readLogFrames } from '../../src/platform/audit/journal/backup-frames.ts';
import { decodeBlock } from '../../src/platform/audit/journal/format.ts';

const ARCHIVE = /^(?:points|snapshots|content|ranges)\//;
/** A MAC, a checksum, and the size of the summary. */
const TAIL_SIZE = 69;

function* recordsOf(archive: Buffer): Generator<readonly [head: readonly string[], body: Buffer]> {
  const end = archive.length - TAIL_SIZE - archive.readUInt32BE(archive.length - 4);
  for (let at = 0; at < end; ) {
    const body = at + 8 + archive.readUInt32BE(at);
    const next = body + archive.readUInt32BE(at + 4);
    yield [JSON.parse(archive.toString('utf8', at + 8, body)), archive.subarray(body, next)];
    at = next;
  }
}

/** Yields each file with its relative path. It skips the files that a running server removes meanwhile. */
function* readFiles(folder: string): Generator<readonly [name: string, bytes: Buffer]> {
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }))
    try {
      if (statSync(join(folder, name)).isFile()) yield [name, readFileSync(join(folder, name))];
    } catch (error) {
      ignoreMissing(error as NodeJS.ErrnoException);
    }
}

/** Returns the stored batches of a backup whose plaintext contains `bytes`. */
export const findBatches = (folder: string, cipher: RepositoryCipher, bytes: Uint8Array): readonly Buffer[] =>
  [...readFiles(folder)].flatMap(([name, archive]) =>
    [...(ARCHIVE.test(name) ? recordsOf(archive) : [])].flatMap(([[kind], body]) =>
      kind === 'encrypted' && cipher.decryptBatch(name, body)?.includes(Buffer.from(bytes)) ? [body] : [],
    ),
  );

/** Returns the plaintext of an archive's encrypted records. */
export const decryptArchive = (cipher: RepositoryCipher, name: string, archive: Buffer): Buffer =>
  Buffer.concat(
    [...recordsOf(archive)].flatMap(([[kind], body]) =>
      kind === 'encrypted' ? (cipher.decryptBatch(name, body) ?? []) : [],
    ),
  );

/** Returns the bytes of all files and the plaintext of their rows, as Latin-1. Events stay compressed. */
export const readWithSeal = (folder: string, cipher: RepositoryCipher): string =>
  [...readFiles(folder)]
    .flatMap(([name, bytes]) => (ARCHIVE.test(name) ? [bytes, decryptArchive(cipher, name, bytes)] : [bytes]))
    .map((bytes) => bytes.toString('latin1'))
    .join();

const textOfBlock = (data: Buffer): string =>
  decodeBlock(data)
    .map(({ envelope, body }) => `${Buffer.from(envelope)} ${Buffer.from(body ?? '')}`)
    .join('\n');

/** Decompresses the audit events in these bytes, as far as they are frames. */
async function textOfFrames(bytes: Buffer): Promise<string> {
  let text = '';
  try {
    for await (const { data } of readLogFrames([bytes])) text += textOfBlock(Buffer.from(data));
  } catch {
    // The rest is a checksum, or ciphertext.
  }
  return text;
}

/**
 * Returns all text of a backup: the names and bytes of its files, and its audit events, which a search of the
 * bytes would miss because they are compressed. `rows` has the tables and ids of its unencrypted rows.
 */
export async function readWithoutSeal(folder: string) {
  const files: string[] = [];
  const events: string[] = [];
  const rows = new Set<string>();
  for (const [name, bytes] of readFiles(folder)) {
    files.push(name, bytes.toString('latin1'));
    if (name.includes('journal+')) events.push(await textOfFrames(bytes));
    for (const [[kind, table, id], body] of ARCHIVE.test(name) ? recordsOf(bytes) : []) {
      if (kind === 'row') rows.add(`${table} ${id}`);
      if (kind === 'block') events.push(await textOfFrames(body));
      if (kind === 'unnumbered') events.push(textOfBlock(body));
    }
  }
  return { text: [...files, ...events].join('\n'), events: events.join(''), rows: [...rows] };
}
