import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { readSegments } from '../../../src/server/convert/segments/read-segments.ts';
import { toCloudTrail } from '../../../src/server/platform/audit/cloudtrail.ts';
import type { EncodedEvent, EventFacts } from '../../../src/server/platform/audit/contract.ts';
import { hex, readVectors } from '../../support/vectors.ts';
import { collect, temporaryFolder } from '../platform/audit/sample.ts';
import { encodeRecords, writeSegments } from './segments.ts';

interface EventVector {
  readonly name: string;
  readonly facts: EventFacts;
  readonly salt: string;
  readonly envelope: string;
  readonly body: string;
}
const { vectors } = readVectors<{ vectors: readonly EventVector[] }>('journal-events');
const { entries, versions } = readVectors<{
  readonly entries: readonly string[];
  /** Files by name, of each version of segments. */
  readonly versions: Readonly<Record<string, Readonly<Record<string, string>>>>;
}>('journal-segments');
const files = versions[2] ?? {};

const events: readonly EncodedEvent[] = entries.flatMap((name) =>
  vectors
    .filter((vector) => vector.name === name)
    .map(({ facts, salt, envelope, body }) => ({
      id: facts.id,
      envelope: Buffer.from(envelope),
      body: Buffer.concat([hex(salt), Buffer.from(body)]),
    })),
);

async function written(t: TestContext, version: string): Promise<string> {
  const folder = await temporaryFolder(t);
  for (const [name, bytes] of Object.entries(versions[version] ?? {}))
    await writeFile(join(folder, name), hex(bytes));
  return folder;
}

describe('the segment vector', () => {
  it('of version 1 is refused, and not truncated as a torn write', async (t) => {
    const folder = await written(t, '1');
    await assert.rejects(collect(readSegments(folder)), /Lockholm 0\.3\.0/);
    for (const [name, bytes] of Object.entries(versions[1] ?? {}))
      assert.equal((await readFile(join(folder, name))).toString('hex'), bytes, name);
  });

  it('can be read entry by entry', async (t) => {
    const found = await collect(readSegments(await written(t, '2')));
    assert.equal(found.length, 4);
    for (const [index, entry] of found.entries()) {
      const expected = events[index];
      assert.equal(entry.id, expected?.id);
      assert(Buffer.from(entry.envelope).equals(expected?.envelope ?? Buffer.alloc(0)));
      assert(Buffer.from(entry.body).equals(expected?.body ?? Buffer.alloc(0)));
    }
  });

  it('matches the bytes written for the same events', async (t) => {
    const folder = await temporaryFolder(t);
    await writeSegments(folder, [[events.slice(0, 2), events.slice(2, 3)], [events.slice(3)]]);
    assert.equal(Object.keys(files).length, 4);
    for (const [name, bytes] of Object.entries(files)) {
      assert.equal((await readFile(join(folder, name))).toString('hex'), bytes, name);
    }
  });

  it('allows erased bodies, and only all-zero bodies count as erased', async (t) => {
    const folder = await written(t, '2');
    const path = join(folder, '000000000003.bodies');
    const bodies = await readFile(path);
    const body = bodies.subarray(160 + 8);
    bodies.writeUInt32BE((bodies.readUInt32BE(160) | 0x8000_0000) >>> 0, 160);
    body.fill(0);
    await writeFile(path, bodies);
    const [, , , erased] = await collect(readSegments(folder));
    assert(erased);
    assert.deepEqual([erased.body.length, toCloudTrail(erased).userIdentity], [0, { type: 'Unknown' }]);
    assert.deepEqual(encodeRecords([erased], 0).bodies, hex(`80000011${'00'.repeat(21)}`));
    body[0] = 1;
    await writeFile(path, Buffer.concat([bodies, (await readFile(path)).subarray(bodies.length)]));
    assert.equal((await collect(readSegments(folder))).length, 3);
  });
});
