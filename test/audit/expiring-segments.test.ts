/** Retention removes segments while other code walks the journal's folder. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { segmentPath } from '../../src/convert/segments/segment-file.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { lastEntries } from '../../src/platform/audit/journal/read-files.ts';
import { readSegmentIndex } from '../../src/platform/audit/journal/segment-index.ts';
import { event, NODE, temporaryFolder } from './sample.ts';

const ENTRIES = 12;

async function filledJournal(t: TestContext) {
  const folder = await temporaryFolder(t);
  const journal = await openJournal(folder, { node: NODE, segmentBytes: 3000 });
  for (let i = 0; i < ENTRIES; i += 1) await journal.append(event());
  await journal.close();
  const { count: first, chain } = (await readSegmentIndex(folder, 0)) ?? assert.fail();
  const lose = (): true => {
    for (const kind of ['log', 'bodies', 'idx'] as const)
      rmSync(segmentPath(folder, 0, kind), { force: true });
    return true;
  };
  const expire = (): true => {
    writeFileSync(join(folder, 'kept.json'), JSON.stringify({ first, chain }));
    return lose();
  };
  return { folder, first, lose, expire };
}

test('a reader skips a segment that expires', async (t) => {
  const { folder, first, expire } = await filledJournal(t);
  assert.equal((await lastEntries(folder, expire, ENTRIES)).entries.length, ENTRIES - first);
});

test('a reader reports a segment that disappears for another reason', async (t) => {
  const { folder, lose } = await filledJournal(t);
  await assert.rejects(lastEntries(folder, lose, ENTRIES), { code: 'corrupt' });
});
