/** A journal of one segment whose writes are known, to be torn and damaged. */

import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { readSegments } from '../../../src/server/convert/segments/read-segments.ts';
import { HEADER_SIZE } from '../../../src/server/convert/segments/segment-file.ts';
import type { EncodedEvent, EventFacts } from '../../../src/server/platform/audit/contract.ts';
import { collect, event, temporaryFolder } from '../platform/audit/sample.ts';
import { writeSegments } from './segments.ts';

/** Thousands of openings are quicker where syncing costs nothing. */
const memory = existsSync('/dev/shm') ? '/dev/shm' : undefined;
export const read = (folder: string) => collect(readSegments(folder));
export const LOG = '000000000000.log';
export const BODIES = '000000000000.bodies';

export interface Written {
  readonly folder: string;
  readonly events: readonly EncodedEvent[];
  readonly log: Buffer;
  readonly bodies: Buffer;
  /** Where each record begins. */
  readonly starts: { readonly log: readonly number[]; readonly bodies: readonly number[] };
}

/** A journal of one segment; each batch is one write. `change` is told the number of each event. */
export async function written(
  t: TestContext,
  batches: readonly number[],
  change: (index: number) => Partial<EventFacts> = () => ({}),
): Promise<Written> {
  const folder = await temporaryFolder(t, memory);
  const writes: EncodedEvent[][] = [];
  const events: EncodedEvent[] = [];
  for (const size of batches) {
    const batch = Array.from({ length: size }, (_, number) =>
      event({ resources: [], uses: [], ...change(events.length + number) }),
    );
    writes.push(batch);
    events.push(...batch);
  }
  await writeSegments(folder, [writes]);
  const log = await readFile(join(folder, LOG));
  const bodies = await readFile(join(folder, BODIES));
  return { folder, events, log, bodies, starts: { log: starts(log), bodies: starts(bodies) } };
}

function starts(file: Buffer): number[] {
  const found: number[] = [];
  for (let at = HEADER_SIZE; at < file.length; at += 8 + file.readUInt32BE(at)) found.push(at);
  return found;
}

/** Checks that the files now hold the first `count` events. */
export async function holds(folder: string, events: readonly EncodedEvent[], count: number): Promise<void> {
  assert.deepEqual(
    (await read(folder)).map(({ id }) => id),
    events.slice(0, count).map(({ id }) => id),
  );
}

export async function put({ folder, log, bodies }: Written, changes: { log?: Buffer; bodies?: Buffer }) {
  await writeFile(join(folder, LOG), changes.log ?? log);
  await writeFile(join(folder, BODIES), changes.bodies ?? bodies);
}

/** Refused with a message that names the file, and nothing was changed. */
export async function refuses(
  w: Written,
  changes: { log?: Buffer; bodies?: Buffer },
  file: string,
): Promise<void> {
  await put(w, changes);
  await assert.rejects(read(w.folder), (error: Error & { code?: string }) => {
    assert.equal(error.code, 'corrupt');
    assert.match(error.message, new RegExp(`${file}, byte \\d+: .*Nothing was changed`, 's'));
    return true;
  });
  assert((await readFile(join(w.folder, LOG))).equals(changes.log ?? w.log));
  assert((await readFile(join(w.folder, BODIES))).equals(changes.bodies ?? w.bodies));
}

export const flip = (file: Buffer, at: number, bits = 1): Buffer => {
  const changed = Buffer.from(file);
  changed[at] = (changed[at] ?? 0) ^ bits;
  return changed;
};
