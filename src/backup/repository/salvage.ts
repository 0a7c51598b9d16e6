/**
 * Finds the records of a backup archive (a recovery point, a snapshot or a file with content) that may be
 * damaged.
 *
 * An archive has one hash, so `readRecords` refuses all of it for one wrong bit. And each record's sizes lead
 * to the next, so a wrong size hides the rest. This file instead searches for the start of each record
 * header. What it finds is not authenticated: the caller MUST check each record, by a row's MAC or a range's
 * checksum. Encrypted records are found by the batch, so damage costs all records of its batch.
 */

import { ignoreDamage } from '../errors.ts';
import { LENGTHS_SIZE, MAX_SIZE, recordsOfBatch } from './archive.ts';
import { CHUNK_SIZE } from './cipher.ts';
import { COPY_CHUNK } from './copies.ts';
import type { RecordHeader } from './recovery-point.ts';
import type { Repository } from './repository.ts';

type HeaderOf<Kind> = Extract<RecordHeader, { 0: Kind }>;

/** Every record's header begins with these bytes. */
const HEAD_START = Buffer.from('["');
const BATCH_HEAD = Buffer.from(JSON.stringify(['encrypted'] satisfies RecordHeader));

/** For each kind of record, the types of the header's elements after the kind. */
const MEMBERS = {
  row: ['string', 'string', 'number', 'string'],
  range: ['string', 'number'],
  list: ['string', 'number', 'object'],
} as const;

/**
 * Yields everything in an archive that parses as a record of the given kind. A missing archive yields
 * nothing. Rejects only for an outage.
 */
export async function* salvageRecords<Kind extends keyof typeof MEMBERS>(
  repository: Repository,
  name: string,
  kind: Kind,
): AsyncGenerator<readonly [HeaderOf<Kind>, Buffer]> {
  const markers = [Buffer.from(`["${kind}",`), BATCH_HEAD];
  for await (const [start, body] of findRecords(repository, name, markers)) {
    if (BATCH_HEAD.equals(start)) {
      yield* salvageBatch(repository, name, body, kind);
      continue;
    }
    const head = parseHead(start, kind);
    if (head !== undefined) yield [head, body];
  }
}

/** Returns the records of one kind in an encrypted batch, or none if it cannot be decrypted. */
function salvageBatch<Kind>(repository: Repository, name: string, batch: Buffer, kind: Kind) {
  try {
    return [...recordsOfBatch(repository, name, batch)].filter(
      (record): record is readonly [HeaderOf<Kind>, Buffer] => record[0][0] === kind,
    );
  } catch (error) {
    return ignoreDamage(error) ?? [];
  }
}

/** Yields the header and the body of everything that looks like a record, and begins with a marker. */
async function* findRecords(
  repository: Repository,
  name: string,
  markers: readonly Buffer[],
): AsyncGenerator<readonly [head: Buffer, body: Buffer]> {
  const longest = Math.max(...markers.map(({ length }) => length));
  const chunks = readDespiteDamage(repository, name);
  let rest = Buffer.alloc(0);
  async function readMore(): Promise<boolean> {
    const { done, value } = await chunks.next();
    if (!done) rest = Buffer.concat([rest, value]);
    return !done;
  }
  const isNextHead = (marker: Buffer) =>
    marker.equals(rest.subarray(LENGTHS_SIZE, LENGTHS_SIZE + marker.length));
  for (;;) {
    const start = rest.indexOf(HEAD_START, LENGTHS_SIZE);
    if (start < 0) {
      // Keep the bytes that may begin a record of the next chunk.
      rest = rest.subarray(-(LENGTHS_SIZE + HEAD_START.length - 1));
      if (await readMore()) continue;
      return;
    }
    rest = rest.subarray(start - LENGTHS_SIZE);
    while (rest.length < LENGTHS_SIZE + longest && (await readMore()));
    const body = LENGTHS_SIZE + rest.readUInt32BE(0);
    const end = body + rest.readUInt32BE(4);
    if (end <= MAX_SIZE && markers.some(isNextHead)) {
      while (rest.length < end && (await readMore()));
      if (end <= rest.length) yield [rest.subarray(LENGTHS_SIZE, body), rest.subarray(body, end)];
    }
    // The size may be wrong, so the search continues within this record.
    rest = rest.subarray(1);
  }
}

function parseHead<Kind extends keyof typeof MEMBERS>(bytes: Buffer, kind: Kind): HeaderOf<Kind> | undefined {
  try {
    const head = JSON.parse(bytes.toString());
    return MEMBERS[kind].every((type, i) => typeof head[i + 1] === type) ? head : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Yields a file's bytes. A bucket refuses a whole read if one of its encrypted chunks fails authentication,
 * so a failed read is repeated chunk by chunk. Zeros take the place of each chunk that still fails.
 */
async function* readDespiteDamage(repository: Repository, name: string): AsyncGenerator<Buffer> {
  const size = (await repository.size(name).catch(ignoreDamage)) ?? 0;
  const read = (at: number, length: number) => repository.read(name, at, length).catch(ignoreDamage);
  for (let start = 0; start < size; start += COPY_CHUNK) {
    const end = Math.min(start + COPY_CHUNK, size);
    const whole = await read(start, end - start);
    if (whole !== undefined) {
      yield whole;
      continue;
    }
    for (let at = start; at < end; at += CHUNK_SIZE) {
      const length = Math.min(CHUNK_SIZE, end - at);
      yield (await read(at, length)) ?? Buffer.alloc(length);
    }
  }
}
