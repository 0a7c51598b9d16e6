/**
 * Reads and writes archives, the file format of recovery points, snapshots and content indexes (the lists of
 * files that were copied for a recovery point). An archive is a sequence of records, followed by a summary
 * that has their hash and is authenticated by a MAC (docs/internals/formats/backups.md#archives).
 */

import { createHash, hash } from 'node:crypto';
import { assertDefined } from '@lockholm/base/ids';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { unknownVersionMessage } from '@lockholm/base/unknown-version';
import type { Row } from '@lockholm/platform/database/contract';
import type { RowAuthenticator } from '@lockholm/platform/database/rows-contract';
import { BackupError, damagedFile, ignoreDamage, missingFile } from '../errors.ts';
import { COPY_CHUNK } from './copies.ts';
import { BATCH_SIZE, decryptBatch, needsEncryption } from './encrypted-records.ts';
import { FORMAT, isKnownFormat } from './identity.ts';
import type { Outline, RecordHeader, RecoveryPoint } from './recovery-point.ts';
import { pointOfOutline } from './recovery-point.ts';
import type { Repository, Upload } from './repository.ts';
import { newUpload } from './repository.ts';

const MAC_SIZE = 33;
/** The MAC, a checksum and the length of the summary. */
const TAIL_SIZE = MAC_SIZE + 32 + 4;
/** The size of the two lengths that begin each record: that of its header, and that of its body. */
export const LENGTHS_SIZE = 8;
/** Bounds the memory that a hostile record or summary can take. */
export const MAX_SIZE = 64 * 1024 * 1024;
/** An archive of up to this size is opened with one read. Most recovery points are that small. */
const SMALL_SIZE = 32 * 1024;
const NO_BODY = Buffer.alloc(0);

/**
 * What an engine needs to authenticate an archive. `hash` is the summary's hash. `hash` and `mac` are in
 * hexadecimal.
 */
export interface ArchiveProof {
  readonly name: string;
  readonly hash: string;
  readonly mac: string;
}

export interface Archive<Summary = unknown> extends ArchiveProof {
  readonly summary: Summary & { readonly records: StoredRecords };
}

/** Describes the records as they are stored, so they can be checked without the seal. */
interface StoredRecords {
  readonly size: number;
  readonly sha256: string;
  /** The id of the backup key. It is absent if the archive was written without encryption. */
  readonly keyId?: string;
}

type ArchiveRecord = readonly [RecordHeader, Buffer];

/**
 * Returns a proof in the form of a database row, so that an engine can authenticate it. No table has this
 * name, so its MAC cannot be reused for a real row.
 */
export const proofRow = (proof: ArchiveProof): Row => ({
  table: 'backup-archive',
  id: proof.name,
  version: 1,
  content: Buffer.from(proof.hash, 'hex'),
  mac: Buffer.from(proof.mac, 'hex'),
});

const checksumOf = (name: string, summary: Buffer, mac: Uint8Array): Buffer =>
  createHash('sha256').update(name).update(summary).update(mac).digest();

/** Returns the lengths and the header of a record. */
function encodeStart(head: RecordHeader, body: Uint8Array): Buffer {
  const start = Buffer.from(' '.repeat(LENGTHS_SIZE) + JSON.stringify(head));
  if (start.length + body.length > MAX_SIZE) throw new RangeError('a record is too large for a backup');
  start.writeUInt32BE(start.length - LENGTHS_SIZE, 0);
  start.writeUInt32BE(body.length, 4);
  return start;
}

/** Streams records into a repository, and encrypts those that need it. Calls MUST NOT overlap. */
export class ArchiveWriter {
  readonly #repository: Repository;
  readonly #upload: Upload;
  readonly #digest = createHash('sha256');
  #parts: Uint8Array[] = [];
  #size = 0;
  #written = 0;
  /** The records that are waiting to be encrypted together, and their size in bytes. */
  #batch: Uint8Array[] = [];
  #batchSize = 0;

  constructor(repository: Repository, name: string) {
    this.#repository = repository;
    this.#upload = newUpload(name);
  }

  /** The name under which the archive is stored until it is published. */
  get uploadId(): string {
    return this.#upload.id;
  }

  /** The number of bytes of the stored records so far. */
  get size(): number {
    return this.#size;
  }

  async add(head: RecordHeader, body: Uint8Array = NO_BODY): Promise<void> {
    const start = encodeStart(head, body);
    if (this.#repository.cipher !== undefined && needsEncryption(head)) {
      this.#batch.push(start, body);
      this.#batchSize += start.length + body.length;
      if (this.#batchSize >= BATCH_SIZE) this.#endBatch();
    } else {
      this.#endBatch();
      this.#store(start, body);
    }
    if (this.#size - this.#written < COPY_CHUNK) return;
    await this.#repository.append(this.#upload, this.#written, this.#takeBuffered());
    this.#written = this.#size;
  }

  /**
   * Appends the summary, and publishes the archive under its name. Resolves when the archive is durable.
   * Rejects if the name is taken. Only a recovery point has an `outline`, the part of its summary that is
   * readable without the seal.
   */
  async publish<Summary extends object>(
    facts: Summary,
    authenticator: Pick<RowAuthenticator, 'authenticate'>,
    outline?: Outline,
  ): Promise<Archive<Summary>> {
    const { archive, isNew } = await this.#finish(facts, authenticator, outline);
    if (!isNew) throw new BackupError('unavailable', `${archive.name} was written by another process`);
    return archive;
  }

  /**
   * Like `publish`, but if the name is taken, keeps the existing archive. Returns whether the archive with
   * that name has the same records as this one.
   */
  async publishUnlessTaken(
    authenticator: Pick<RowAuthenticator, 'authenticate'>,
    facts = {},
  ): Promise<boolean> {
    const { archive, isNew } = await this.#finish(facts, authenticator);
    if (isNew) return true;
    // The summaries may differ, because an earlier release may have written the existing archive.
    const existing = await checkArchive(this.#repository, archive.name).catch(ignoreDamage);
    return existing?.summary.records.sha256 === archive.summary.records.sha256;
  }

  async #finish<Summary extends object>(
    facts: Summary,
    authenticator: Pick<RowAuthenticator, 'authenticate'>,
    outline?: Outline,
  ): Promise<{ readonly archive: Archive<Summary>; readonly isNew: boolean }> {
    const { name } = this.#upload;
    const { cipher } = this.#repository;
    this.#endBatch();
    const rest = this.#takeBuffered();
    const summary = {
      ...facts,
      format: FORMAT,
      records: {
        size: this.#size,
        sha256: this.#digest.digest('hex'),
        ...(cipher && { keyId: cipher.keyId }),
      },
    };
    const bytes = Buffer.from(canonicalJson(summary));
    const proof = { name, hash: hash('sha256', bytes, 'hex'), mac: '' };
    const mac = assertDefined((await authenticator.authenticate([proofRow(proof)]))[0], 'MAC');
    const end = Buffer.concat([rest, bytes, mac, checksumOf(name, bytes, mac), Buffer.alloc(4)]);
    end.writeUInt32BE(bytes.length, end.length - 4);
    await this.#repository.append(this.#upload, this.#written, end);
    const text = outline && JSON.stringify({ ...outline, hash: proof.hash });
    const isNew = await this.#repository.publish(this.#upload, text);
    return { archive: { ...proof, mac: Buffer.from(mac).toString('hex'), summary }, isNew };
  }

  #store(start: Buffer, body: Uint8Array): void {
    this.#parts.push(start, body);
    this.#size += start.length + body.length;
  }

  #endBatch(): void {
    if (this.#batchSize === 0) return;
    const cipher = assertDefined(this.#repository.cipher, 'cipher');
    const body = cipher.encryptBatch(this.#upload.name, Buffer.concat(this.#batch));
    this.#batch = [];
    this.#batchSize = 0;
    this.#store(encodeStart(['encrypted'], body), body);
  }

  #takeBuffered(): Buffer {
    const bytes = Buffer.concat(this.#parts);
    this.#parts = [];
    this.#digest.update(bytes);
    return bytes;
  }
}

/**
 * Reads a summary without checking its MAC. Rejects with BackupError `damaged`, or with `unknown-version`.
 */
export async function openArchive<Summary>(repository: Repository, name: string): Promise<Archive<Summary>> {
  const size = await repository.size(name);
  if (size === undefined) throw missingFile(name);
  if (size < TAIL_SIZE) throw damagedFile(name);
  const whole = size <= SMALL_SIZE ? await repository.read(name, 0, size) : undefined;
  const read = (at: number, length: number) =>
    whole?.subarray(at, at + length) ?? repository.read(name, at, length);
  const tail = await read(size - TAIL_SIZE, TAIL_SIZE);
  const length = tail.readUInt32BE(TAIL_SIZE - 4);
  const at = size - TAIL_SIZE - length;
  if (at < 0 || length > MAX_SIZE) throw damagedFile(name);
  const bytes = await read(at, length);
  const mac = tail.subarray(0, MAC_SIZE);
  if (!checksumOf(name, bytes, mac).equals(tail.subarray(MAC_SIZE, -4))) throw damagedFile(name);
  const summary = parse<Archive<Summary>['summary']>(bytes, name);
  if (summary?.records?.size !== at) throw damagedFile(name);
  // Only recovery points and snapshots have a schema, and they must state their format.
  const { format = 'schema' in summary ? 0 : FORMAT } = summary as { format?: unknown };
  if (!isKnownFormat(format)) throw new BackupError('unknown-version', unknownVersionMessage(name, format));
  return { name, hash: hash('sha256', bytes, 'hex'), mac: mac.toString('hex'), summary };
}

/**
 * Returns the outline of a recovery point that is encrypted for another seal, and undefined for any other
 * point. The result has an empty MAC, and names no files.
 */
export async function openOutline(
  repository: Repository,
  name: string,
): Promise<Archive<RecoveryPoint> | undefined> {
  const found = await repository.outline(name);
  if (found === undefined) return undefined;
  const outline = parse<Outline & { hash: string }>(Buffer.from(found.text), name);
  if (typeof outline?.hash !== 'string') throw damagedFile(name);
  const summary = { ...pointOfOutline(outline, found.seal), records: { size: 0, sha256: '' } };
  return { name, hash: outline.hash, mac: '', summary };
}

export const isOutline = ({ mac }: ArchiveProof): boolean => mac === '';

/** Like `openArchive`, but falls back on `openOutline`. */
export const openRecoveryPoint = (repository: Repository, name: string): Promise<Archive<RecoveryPoint>> =>
  openArchive<RecoveryPoint>(repository, name).catch(async (error: unknown) => {
    ignoreDamage(error);
    return (await openOutline(repository, name)) ?? Promise.reject(error);
  });

function parse<T>(bytes: Buffer, name: string): T {
  try {
    return JSON.parse(bytes.toString()) as T;
  } catch {
    throw damagedFile(name);
  }
}

async function* readChunks(
  repository: Repository,
  { name, summary: { records } }: Archive,
): AsyncGenerator<Buffer> {
  const digest = createHash('sha256');
  for (let at = 0; at < records.size; at += COPY_CHUNK) {
    const chunk = await repository.read(name, at, Math.min(COPY_CHUNK, records.size - at));
    digest.update(chunk);
    yield chunk;
  }
  if (digest.digest('hex') !== records.sha256) throw damagedFile(name);
}

/** Like `openArchive`, but also checks the hash of the records. */
export async function checkArchive<Summary>(repository: Repository, name: string): Promise<Archive<Summary>> {
  const archive = await openArchive<Summary>(repository, name);
  for await (const _ of readChunks(repository, archive));
  return archive;
}

/**
 * Yields the records, decrypted. Rejects with BackupError `damaged`, possibly after the last one, and also if
 * the repository lacks their key.
 */
export async function* readRecords(repository: Repository, archive: Archive): AsyncGenerator<ArchiveRecord> {
  for await (const record of readStoredRecords(repository, archive)) {
    const [[kind], body] = record;
    if (kind !== 'encrypted') yield record;
    else yield* recordsOfBatch(repository, archive.name, body);
  }
}

/** Like `readRecords`, but leaves the batches encrypted. So it needs no key. */
export async function* readStoredRecords(
  repository: Repository,
  archive: Archive,
): AsyncGenerator<ArchiveRecord> {
  let rest: Buffer = NO_BODY;
  for await (const chunk of readChunks(repository, archive))
    rest = yield* splitRecords(Buffer.concat([rest, chunk]), archive.name);
  if (rest.length > 0) throw damagedFile(archive.name);
}

/** Yields the records in the body of an `encrypted` record. Throws BackupError `damaged`. */
export function* recordsOfBatch(
  repository: Repository,
  name: string,
  batch: Buffer,
): Generator<ArchiveRecord> {
  const rest = yield* splitRecords(decryptBatch(repository, name, batch), name);
  if (rest.length > 0) throw damagedFile(name);
}

/** Yields the whole records at the start of `bytes`, and returns the bytes after them. */
function* splitRecords(bytes: Buffer, name: string): Generator<ArchiveRecord, Buffer> {
  let rest = bytes;
  while (rest.length >= LENGTHS_SIZE) {
    const body = LENGTHS_SIZE + rest.readUInt32BE(0);
    const end = body + rest.readUInt32BE(4);
    if (end > MAX_SIZE) throw damagedFile(name);
    if (end > rest.length) break;
    yield [parse(rest.subarray(LENGTHS_SIZE, body), name), rest.subarray(body, end)];
    rest = rest.subarray(end);
  }
  return rest;
}
