/**
 * Finds KMS ciphertext blobs in objects, files and lines of JSON, and adopts them. An adopted blob, which the
 * source's KMS produced, also decrypts at the destination (see adopt.ts).
 */
import { hash } from 'node:crypto';
import { constants, type Dirent } from 'node:fs';
import { open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { TaskQueue } from '../../../base/scheduling/task-queue.ts';
import { isObject } from '../../../base/text/json.ts';
import type { Scanner } from '../../copier/contract.ts';
import type { AdoptJob } from './adopt.ts';
import { adoptBlob } from './adopt.ts';
import { asContext, type FoundBlob, readJson } from './blob.ts';
import { parseSdkMessage } from './encryption-sdk.ts';
import { parseExampleFile } from './example-files.ts';
import * as problems from './problems.ts';
import { parseClientMetadata, parseInstructionFile } from './s3-client.ts';
import { hasSopsValue, parseSopsFile } from './sops.ts';

/** The maximum number of blobs that are adopted from one file. Each costs a call to the source. */
const MAX_BLOBS = 100;
/** KMS's size limit for a ciphertext. */
const MAX_BLOB_BYTES = 6144;
const PARALLEL = 16;

/**
 * Scans content for blobs and adopts them. Blobs that cannot be adopted are reported as problems. Methods
 * reject, with Failure, only if the source or the destination cannot be used at all.
 */
export class Adopter implements Scanner {
  /**
   * How many bytes of a file are read. The limit is high because SOPS writes its keys at the end of a file.
   */
  readonly limit = 8 * 1024 ** 2;
  readonly #job: AdoptJob;
  readonly #counts = new Map<string, number>();
  /**
   * Serializes the work on equal blobs, so that a blob is adopted once. Equal blobs occur when an application
   * reuses a cached data key.
   */
  readonly #turns = new TaskQueue();

  constructor(job: AdoptJob) {
    this.#job = job;
  }

  /** The number of blobs that this run has adopted, by the ARN of the destination key. */
  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  async scan(
    subject: string,
    head: Uint8Array,
    metadata: Readonly<Record<string, string>>,
  ): Promise<boolean> {
    return (await this.#scan(subject, head, metadata)).isAdopted;
  }

  /**
   * Adopts the blobs of all known formats in `head`, the first bytes of the file or object `subject`.
   * `isRecognized` is false if there was no blob and no problem.
   */
  async #scan(subject: string, head: Uint8Array, metadata: Readonly<Record<string, string>>) {
    const content = Buffer.from(head.buffer, head.byteOffset, head.byteLength);
    const sops = hasSopsValue(content) ? parseSopsFile(content) : [];
    if (sops === undefined) this.#report(subject, problems.sopsWithoutKeys);
    const blobs = [
      ...parseSdkMessage(content),
      ...parseExampleFile(content),
      ...parseInstructionFile(content),
      ...parseClientMetadata(metadata),
      ...(sops ?? []),
    ].filter(hasValidSize);
    const isAdopted = (await this.#adoptAll(subject, blobs)) && sops !== undefined;
    return { isAdopted, isRecognized: blobs.length > 0 || sops === undefined };
  }

  /** Scans the regular files in and below a folder. `path` may also name one file. */
  async scanFolder(path: string): Promise<void> {
    const isFile = await stat(path).then(
      (found) => found.isFile(),
      () => false,
    );
    if (isFile) return this.#scanFile(path, 0);
    await inBatches(this.#filesIn(path), (file) => this.#scanFile(file, constants.O_NOFOLLOW));
  }

  /** Adopts the blob of each line: `{"CiphertextBlob": base64, "EncryptionContext"?: {}, "KeyId"?: ""}`. */
  async readLines(input: NodeJS.ReadableStream): Promise<void> {
    await inBatches(createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY }), async (line, index) => {
      if (line.trim() === '') return;
      const subject = `line ${index + 1} of the standard input`;
      const blob = blobOfLine(line);
      if (blob === undefined) this.#report(subject, problems.badLine);
      else await this.#adoptAll(subject, [blob]);
    });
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

  async #scanFile(path: string, flags: number): Promise<void> {
    const head = await readStart(path, flags, this.limit).catch(() => undefined);
    if (head === undefined) this.#report(path, problems.unreadable);
    else if (!(await this.#scan(path, head, {})).isRecognized) this.#report(path, problems.noBlob);
  }

  /**
   * Adopts the blobs of one file or object. Resolves to false if it reported a problem, so that later runs
   * retry.
   */
  async #adoptAll(subject: string, found: readonly FoundBlob[]): Promise<boolean> {
    const blobs = new Map(found.map((blob) => [hash('sha256', blob.ciphertext), blob]));
    if (blobs.size > MAX_BLOBS) {
      this.#report(subject, problems.tooMany);
      return false;
    }
    const outcomes = new Map<string, problems.Outcome>();
    for (const [digest, blob] of blobs) {
      const outcome = await this.#turns.run(() => this.#adopt(blob), digest);
      if (outcome !== undefined) outcomes.set(outcome.cause, outcome);
    }
    for (const outcome of outcomes.values()) this.#report(subject, outcome);
    return outcomes.size === 0;
  }

  async #adopt(blob: FoundBlob): Promise<problems.Outcome | undefined> {
    const result = await adoptBlob(this.#job, blob);
    if (typeof result !== 'string') return result;
    this.#counts.set(result, (this.#counts.get(result) ?? 0) + 1);
    return undefined;
  }

  #report(subject: string, outcome: problems.Outcome): void {
    this.#job.report({ ...outcome, subject });
  }
}

const hasValidSize = ({ ciphertext: { length } }: FoundBlob): boolean =>
  length > 0 && length <= MAX_BLOB_BYTES;

function blobOfLine(line: string): FoundBlob | undefined {
  const value = readJson(line);
  if (!isObject(value)) return undefined;
  const { CiphertextBlob, EncryptionContext, KeyId } = value;
  const context = asContext(EncryptionContext);
  if (typeof CiphertextBlob !== 'string' || (EncryptionContext != null && context === undefined))
    return undefined;
  const keyName = typeof KeyId === 'string' ? KeyId : undefined;
  const blob = { ciphertext: Buffer.from(CiphertextBlob, 'base64'), context, keyName };
  return hasValidSize(blob) ? blob : undefined;
}

/**
 * Reads the first `limit` bytes of a file. O_NONBLOCK avoids a hang if the file was replaced with a named
 * pipe after it was listed.
 */
async function readStart(path: string, flags: number, limit: number): Promise<Buffer> {
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK | flags);
  try {
    const buffer = Buffer.alloc(Math.min((await file.stat()).size, limit));
    let length = 0;
    while (length < buffer.length) {
      const { bytesRead } = await file.read(buffer, length, buffer.length - length, length);
      if (bytesRead === 0) break;
      length += bytesRead;
    }
    return buffer.subarray(0, length);
  } finally {
    await file.close();
  }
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
