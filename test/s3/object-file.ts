/** Object files in a temporary folder. */

import { hash } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FileSink, inFile, inPack } from '../../src/s3/content/file-bytes.ts';
import type { ObjectBinding } from '../../src/s3/envelope/binding.ts';
import type { Range } from '../../src/s3/envelope/content.ts';
import type { Manifest } from '../../src/s3/envelope/manifest.ts';
import { ObjectKey } from '../../src/s3/envelope/object-key.ts';
import type { PackLocation } from '../../src/s3/envelope/pack-location.ts';
import { ObjectReader } from '../../src/s3/envelope/reader.ts';
import { endStream, SealedFile, startStream } from '../../src/s3/envelope/sealed-file.ts';

export const bindingOf = (fields: Partial<ObjectBinding> = {}): ObjectBinding => ({
  bucket: 'example-bucket',
  key: 'folder/hello.txt',
  version: 'null',
  generation: Buffer.alloc(16, 7),
  ...fields,
});

/** The first bytes of SHAKE256("lockholm"), as in the vectors. */
export const pattern = (size: number): Buffer =>
  size === 0
    ? Buffer.alloc(0)
    : hash('shake256', 'lockholm', { outputEncoding: 'buffer', outputLength: size });

export async function temporaryFolder() {
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-objects-'));
  return {
    path: (name: string) => join(folder, name),
    [Symbol.asyncDispose]: () => rm(folder, { recursive: true, force: true }),
  };
}

/** `finish` takes the manifest as it is. */
export function openWriter(path: string, binding: ObjectBinding, key: ObjectKey) {
  const stream = startStream(key);
  const file = new SealedFile({ ownFile: false, ...stream }, new FileSink(path));
  return {
    write: (piece: Buffer) => file.write(piece),
    finish: (manifest: Manifest) => file.finish(endStream(key, binding, stream, manifest)),
    abort: () => file.abort(),
  };
}

/** Writes plaintext in pieces of a size. */
export async function write(
  path: string,
  plaintext: Buffer,
  { key = ObjectKey.generate(), binding = bindingOf(), piece = 10_000 } = {},
): Promise<ObjectKey> {
  const writer = openWriter(path, binding, key);
  for (let at = 0; at < plaintext.length; at += piece) await writer.write(plaintext.subarray(at, at + piece));
  const small = await writer.finish({ size: plaintext.length });
  // As a file of its own, which small objects had once.
  if (small !== undefined) await writeFile(path, small);
  return key;
}

interface HowToRead {
  readonly binding?: ObjectBinding;
  readonly range?: Range;
  readonly place?: PackLocation;
}

/** All that the range gives. */
export async function read(
  path: string,
  key: ObjectKey,
  size: number,
  { binding = bindingOf(), range = { start: 0, end: size }, place }: HowToRead = {},
): Promise<Buffer> {
  const stored = place ? inPack(path, place, Buffer.from(binding.generation).toString('hex')) : inFile(path);
  const reader = await ObjectReader.open({ stored, binding, size }, key);
  const whole = reader.bytes(range);
  if (whole !== undefined) return Buffer.concat(whole);
  const pieces: Buffer[] = [];
  for await (const batch of reader.read(range)) pieces.push(...batch);
  return Buffer.concat(pieces);
}
