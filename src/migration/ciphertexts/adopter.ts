/**
 * Finds KMS ciphertext blobs in files and in lines of JSON, and adopts them. An adopted blob, which the
 * source's KMS produced, also decrypts at the destination (see adopt.ts).
 */
import { constants, type Dirent } from 'node:fs';
import { type FileHandle, open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { readTextLines } from '@lockholm/base/files/text-file';
import { isObject } from '@lockholm/base/text/json';
import { Problems } from '../copier/problems.ts';
import { type AdoptJob, adoptBlob } from './adopt.ts';
import { asContext, type Findings, type FoundBlob, readJson } from './blob.ts';
import { countSdkKeys, parseSdkMessage } from './encryption-sdk.ts';
import { countExampleHeaders, parseExampleFile } from './example-files.ts';
import * as problems from './problems.ts';
import { parseInstructionFile } from './s3-client.ts';
import { hasSopsValue, parseSopsFile } from './sops.ts';

/** How much of a file is parsed. The limit is high because SOPS writes its keys at the end of a file. */
const MAX_PARSED_BYTES = 8 * 1024 ** 2;
/** The rest of a file is searched in chunks. They overlap, so that no sign of a ciphertext is cut in two. */
const CHUNK_BYTES = 1024 ** 2;
const OVERLAP_BYTES = 256;
/** The maximum number of blobs that are adopted from one file. Each costs a call to the source. */
const MAX_BLOBS = 100;
/** KMS's size limits for a ciphertext and for a key's name. */
const MAX_BLOB_BYTES = 6144;
const MAX_KEY_NAME_LENGTH = 2048;
const PARALLEL = 16;
const CARRIAGE_RETURN = 0x0d;
const PARSERS = [parseSdkMessage, parseExampleFile, parseInstructionFile, parseSopsFile];

/** The numbers of ciphertexts that decrypt at the destination. One that occurs twice is counted twice. */
export type Counts = Record<'adopted' | 'alreadyOpen', number>;

/**
 * Adopts the blobs in files and lines. Blobs that cannot be adopted are reported as problems. Methods reject,
 * with Failure, only if the source or the destination cannot be used at all.
 */
export class Adopter {
  readonly counts: Counts = { adopted: 0, alreadyOpen: 0 };
  readonly problems = new Problems();
  readonly #job: AdoptJob;
  readonly #onProgress: (counts: Counts) => void;

  constructor(job: AdoptJob, onProgress: (counts: Counts) => void) {
    this.#job = job;
    this.#onProgress = onProgress;
  }

  /**
   * Reads files, and the regular files in and below folders. A path without any ciphertext is a problem. A
   * file without one inside a folder is only listed.
   */
  async readPaths(paths: readonly string[]): Promise<void> {
    const empty = new Set(paths);
    await inBatches(this.#filesOf(paths), async ({ path, file }) => {
      if (await this.#readFile(file, file === path ? 0 : constants.O_NOFOLLOW)) empty.delete(path);
      else if (file !== path) this.#report(file, problems.skipped);
    });
    for (const path of empty) this.#report(path, problems.nothingFound);
  }

  /** Adopts the blob of each line: `{"CiphertextBlob": base64, "EncryptionContext"?: {}, "KeyId"?: ""}`. */
  async readLines(input: Readable): Promise<void> {
    let isEmpty = true;
    await inBatches(readTextLines(input, 'standard input'), async (line, index) => {
      if (line.trim() === '') return;
      isEmpty = false;
      const subject = `line ${index + 1} of the standard input`;
      const blob = blobOfLine(line);
      if (blob === undefined) this.#report(subject, problems.badLine);
      else await this.#adoptAll(subject, [blob]);
    });
    if (isEmpty) this.#report('the standard input', problems.nothingFound);
  }

  async *#filesOf(paths: readonly string[]): AsyncGenerator<Record<'path' | 'file', string>> {
    for (const path of paths) {
      const files = (await stat(path)).isDirectory() ? this.#filesIn(path) : [path];
      for await (const file of files) yield { path, file };
    }
  }

  async *#filesIn(folder: string): AsyncGenerator<string> {
    const entries = await readdir(folder, { withFileTypes: true }).catch((): Dirent[] => {
      this.#report(folder, problems.unreadable);
      return [];
    });
    for (const entry of entries) {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) yield* this.#filesIn(path);
      else if (entry.isFile()) yield path;
      else if (entry.isSymbolicLink()) this.#report(path, problems.link);
    }
  }

  /** Adopts the blobs of all known formats in a file. Resolves to false if it has no blob and no problem. */
  async #readFile(path: string, flags: number): Promise<boolean> {
    const file = await searchFile(path, flags).catch(() => undefined);
    if (file === undefined) {
      this.#report(path, problems.unreadable);
      return true;
    }
    const findings = PARSERS.map((parse) => parse(file.start));
    const blobs = findings.flatMap((each) => each.blobs);
    const isPartial = file.mayHaveMore || findings.some((each) => each.isPartial);
    if (blobs.length === 0) {
      const converted = parseAsAscii(file.start);
      if (converted.some((each) => each.blobs.length > 0 || (each.isPartial && !isPartial))) {
        this.#report(path, problems.notUnderstood);
        return true;
      }
    }
    if (isPartial) this.#report(path, problems.partlyUnderstood);
    if (blobs.length > MAX_BLOBS) this.#report(path, problems.tooMany);
    else await this.#adoptAll(path, blobs);
    return blobs.length > 0 || isPartial;
  }

  async #adoptAll(subject: string, blobs: readonly FoundBlob[]): Promise<void> {
    for (const blob of blobs) {
      const result = hasValidSize(blob) ? await adoptBlob(this.#job, blob) : problems.malformed;
      if (typeof result === 'string') this.counts[result]++;
      else this.#report(subject, result);
      this.#onProgress(this.counts);
    }
  }

  #report(subject: string, outcome: problems.Outcome): void {
    this.problems.report({ ...outcome, subject });
  }
}

/**
 * Finds the ciphertexts in a text format that an editor or a shell has converted, for example to UTF-16.
 * Such a file must not count as having none. The formats are ASCII, so they reappear without the
 * byte order mark, the zero bytes and the carriage returns.
 */
function parseAsAscii(content: Buffer): readonly Findings[] {
  const ascii = Buffer.allocUnsafe(content.length);
  let length = 0;
  for (const byte of content) if (byte > 0 && byte < 0x80 && byte !== CARRIAGE_RETURN) ascii[length++] = byte;
  return length === content.length ? [] : PARSERS.map((parse) => parse(ascii.subarray(0, length)));
}

const hasValidSize = ({ ciphertext: { length }, keyName = '' }: FoundBlob): boolean =>
  length > 0 && length <= MAX_BLOB_BYTES && keyName.length <= MAX_KEY_NAME_LENGTH;

function blobOfLine(line: string): FoundBlob | undefined {
  const value = readJson(line);
  if (!isObject(value)) return undefined;
  const { CiphertextBlob, EncryptionContext, KeyId } = value;
  const context = asContext(EncryptionContext ?? {});
  if (typeof CiphertextBlob !== 'string' || context === undefined) return undefined;
  const keyName = typeof KeyId === 'string' ? KeyId : undefined;
  return { ciphertext: Buffer.from(CiphertextBlob, 'base64'), context, keyName };
}

/**
 * Returns the start of a file, which is to be parsed, and whether the rest may have ciphertexts. A single
 * large message has none there, because its keys are in its header. O_NONBLOCK avoids a hang if the file was
 * replaced with a named pipe after it was listed.
 */
async function searchFile(path: string, flags: number): Promise<{ start: Buffer; mayHaveMore: boolean }> {
  await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK | flags);
  const { size } = await file.stat();
  const start = await readRange(file, 0, Math.min(size, MAX_PARSED_BYTES));
  let mayHaveMore = size > MAX_PARSED_BYTES && hasSopsValue(start);
  for (let offset = MAX_PARSED_BYTES; offset < size && !mayHaveMore; offset += CHUNK_BYTES) {
    const chunk = await readRange(file, offset - OVERLAP_BYTES, OVERLAP_BYTES + CHUNK_BYTES);
    mayHaveMore = hasSopsValue(chunk) || countSdkKeys(chunk) > 0 || countExampleHeaders(chunk) > 0;
  }
  return { start, mayHaveMore };
}

/** Reads `limit` bytes from `offset`, or fewer at the end of the file. */
async function readRange(file: FileHandle, offset: number, limit: number): Promise<Buffer> {
  const buffer = Buffer.alloc(limit);
  let length = 0;
  while (length < limit) {
    const { bytesRead } = await file.read(buffer, length, limit - length, offset + length);
    if (bytesRead === 0) break;
    length += bytesRead;
  }
  return buffer.subarray(0, length);
}

async function inBatches<T>(items: AsyncIterable<T>, work: (item: T, index: number) => Promise<void>) {
  let batch: (() => Promise<void>)[] = [];
  let count = 0;
  const flush = async () => {
    const results = await Promise.allSettled(batch.map((start) => start()));
    batch = [];
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  };
  for await (const item of items) {
    const index = count++;
    if (batch.push(() => work(item, index)) >= PARALLEL) await flush();
  }
  await flush();
}
