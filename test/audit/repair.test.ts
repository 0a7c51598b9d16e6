import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseFrame, setWriteNumber } from '../../src/convert/segments/frames.ts';
import { Batch } from '../../src/convert/segments/records.ts';
import { HEADER_SIZE, segmentPath, segmentsAmong } from '../../src/convert/segments/segment-file.ts';
import { ENTRY_LOST, leafHash } from '../../src/platform/audit/entry.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { readJournalFiles } from '../../src/platform/audit/journal/read-files.ts';
import { repairSegment } from '../../src/platform/audit/journal/repair.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../src/platform/audit/views/deliveries.ts';
import vectors from '../vectors/journal-segments.json' with { type: 'json' };
import { collect, event, NODE, temporaryFolder } from './sample.ts';
import { START, serve } from './views-server.ts';

const LOST = { name: ENTRY_LOST, type: 'LockholmEvent' } as const;

// Segments of version 1 are refused (test/convert/earlier-forms.test.ts).
for (const [version, files] of Object.entries(vectors.versions).filter(([number]) => number !== '1'))
  test(`a journal opens after the repair of a segment of version ${version}`, async (t) => {
    const folder = await temporaryFolder(t);
    for (const [name, hex] of Object.entries(files)) writeFileSync(join(folder, name), hex, 'hex');
    await (await openJournal(folder, { node: NODE })).close();
    const before = await collect(readJournalFiles(folder));
    const [, end = assert.fail()] = segmentsAmong(Object.keys(files));
    const leaves = before.slice(0, end).map(({ envelope }) => leafHash(envelope).toString('hex'));
    const [log, bodies] = [
      readFileSync(segmentPath(folder, 0, 'log')),
      readFileSync(segmentPath(folder, 0, 'bodies')),
    ];
    // A misdirected write has left the header of another segment, and a length that includes the second record.
    readFileSync(segmentPath(folder, end, 'log')).copy(log, 0, 0, HEADER_SIZE);
    log.writeUInt32BE(log.readUInt32BE(HEADER_SIZE) + 100, HEADER_SIZE);
    const placeholder = event(LOST);
    assert.equal(
      await repairSegment(folder, { first: 0, leaves, bytes: { log, bodies } }, () => placeholder),
      1,
    );
    assert.ok(!existsSync(segmentPath(folder, 0, 'idx')));
    const journal = await openJournal(folder, { node: NODE });
    t.after(() => journal.close());
    const [first, ...others] = await collect(journal.read(0));
    assert.equal(first?.id, placeholder.id);
    assert.deepEqual(others, before.slice(1));
  });

test('records of past uses that are derived from a lost entry have a gap up to the next entry', async (t) => {
  const folder = await temporaryFolder(t);
  const first = await serve(t, folder);
  for (const changes of [{ ...LOST, time: START }, { time: START + 1 }, { time: START + 2 }])
    await first.append(changes);
  await first.close();
  const rebuilt = await serve(t, folder, 'without rows');
  assert.deepEqual(
    (await rebuilt.deliveries(ISSUED)).map(({ holder, last }) => [holder, last]),
    [[UNKNOWN_HOLDER, START + 1]],
  );
});

test('an erased body stays erased when its entry is copied into a file', () => {
  const batch = new Batch();
  batch.addStored({ ...event(), body: Buffer.alloc(0) });
  setWriteNumber(batch.chunk.bodies, 7);
  assert.deepEqual(parseFrame(batch.chunk.bodies, 0, 100), {
    origin: 7,
    erased: true,
    payload: Buffer.alloc(17),
  });
});
