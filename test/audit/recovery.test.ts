import assert from 'node:assert/strict';
import { cp, readdir, readFile, readlink, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { HEADER_SIZE } from '../../src/convert/segments/segment-file.ts';
import { SegmentReader } from '../../src/convert/segments/segment-reader.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { rounds, seeded } from '../support/random.ts';
import { collect, event, NODE, temporaryFolder } from './sample.ts';
import { BODIES, flip, holds, LOG, open, put, refuses, written } from './written.ts';

describe('a torn write', () => {
  for (const kind of ['log', 'bodies'] as const) {
    it(`in the ${kind} file is truncated, wherever it was torn`, async (t) => {
      const w = await written(t, [1, 1]);
      const last = w.starts[kind][1] ?? 0;
      const file = w[kind];
      for (let size = last; size < file.length; size += 1) {
        await put(w, { [kind]: file.subarray(0, size) });
        const journal = await open(w.folder);
        assert.equal(journal.size, 1, `cut at ${size}`);
        await journal.close();
      }
      await put(w, { [kind]: file.subarray(0, last + 20) });
      await holds(w.folder, w.events, 1);
    });

    it(`in the ${kind} file that reads as zeros is truncated`, async (t) => {
      const w = await written(t, [1, 1]);
      const last = w.starts[kind][1] ?? 0;
      await put(w, { [kind]: Buffer.concat([w[kind].subarray(0, last), Buffer.alloc(5000)]) });
      await holds(w.folder, w.events, 1);
    });
  }

  it('may affect any part of the last write', async (t) => {
    const w = await written(t, [2, 6]);
    for (let logs = 2; logs <= 8; logs += 1) {
      for (let bodies = 2; bodies <= 8; bodies += 1) {
        await put(w, {
          log: w.log.subarray(0, w.starts.log[logs] ?? w.log.length),
          bodies: w.bodies.subarray(0, w.starts.bodies[bodies] ?? w.bodies.length),
        });
        await holds(w.folder, w.events, Math.min(logs, bodies));
      }
    }
  });

  it('is distinguished from data missing from an earlier write', async (t) => {
    const w = await written(t, [2, 3, 4]);
    await refuses(w, { log: w.log.subarray(0, w.starts.log[4]) }, LOG);
    await refuses(w, { bodies: w.bodies.subarray(0, w.starts.bodies[4]) }, BODIES);
    await refuses(w, { bodies: w.bodies.subarray(0, HEADER_SIZE) }, BODIES);
  });
});

describe('damage', () => {
  it('to any byte of a record before the last is refused', async (t) => {
    const w = await written(t, [1, 1, 2]);
    for (const kind of ['log', 'bodies'] as const) {
      const [from = 0, to = 0] = w.starts[kind].slice(1, 3);
      for (let at = from; at < to; at += 1) {
        const changed = flip(w[kind], at, 1 << (at % 8));
        await put(w, { [kind]: changed });
        const opened = await open(w.folder).then(
          (journal) => journal.close().then(() => 'opened'),
          (error) => error.code,
        );
        assert.equal(opened, 'corrupt', `${kind} byte ${at - from}`);
        assert((await readFile(join(w.folder, kind === 'log' ? LOG : BODIES))).equals(changed));
      }
    }
  });

  it('is reported with file and offset', async (t) => {
    const w = await written(t, [1, 1, 1]);
    await refuses(w, { log: flip(w.log, (w.starts.log[1] ?? 0) + 60) }, LOG);
    await refuses(w, { bodies: flip(w.bodies, (w.starts.bodies[1] ?? 0) + 60) }, BODIES);
    await refuses(w, { log: flip(w.log, 20) }, LOG);
    await refuses(w, { bodies: flip(w.bodies, 20) }, BODIES);
  });

  it('to a closed segment is detected when it is read', async (t) => {
    const folder = await temporaryFolder(t);
    const journal = await openJournal(folder, { node: NODE, segmentBytes: 1024 });
    for (let count = 0; count < 6; count += 1) await journal.append(event());
    await journal.close();
    const file = await readFile(join(folder, LOG));
    await writeFile(join(folder, LOG), flip(file, HEADER_SIZE + 50));
    const again = await open(folder);
    t.after(() => again.close());
    await assert.rejects(collect(again.read(0)), { code: 'corrupt' });
    await rm(join(folder, '000000000000.idx'));
    await assert.rejects(open(folder), { code: 'corrupt' });
  });
});

describe('segments', () => {
  async function several(t: TestContext) {
    const folder = await temporaryFolder(t);
    const journal = await openJournal(folder, { node: NODE, segmentBytes: 1024 });
    for (let count = 0; count < 8; count += 1) await journal.append(event());
    await journal.close();
    const names = (await readdir(folder)).filter((name) => name.endsWith('.log'));
    return { folder, bases: names.map((name) => name.slice(0, -4)) };
  }

  it('that are missing are reported', async (t) => {
    const { folder, bases } = await several(t);
    for (const kind of ['log', 'bodies', 'idx']) await rm(join(folder, `${bases[1]}.${kind}`));
    await assert.rejects(open(folder), {
      code: 'corrupt',
      message: new RegExp(`${bases[1]}.log is missing`),
    });
  });

  it('that lost one of their files are reported', async (t) => {
    for (const kind of ['log', 'bodies']) {
      const { folder, bases } = await several(t);
      await rm(join(folder, `${bases.at(-1)}.${kind}`));
      await assert.rejects(open(folder), {
        code: 'corrupt',
        message: new RegExp(`${bases.at(-1)}.${kind} is missing`),
      });
    }
  });

  it('of another journal are refused', async (t) => {
    const [mine, other] = [await several(t), await several(t)];
    for (const kind of ['log', 'bodies', 'idx']) {
      const name = `${mine.bases[1]}.${kind}`;
      await cp(join(other.folder, name), join(mine.folder, name));
    }
    await assert.rejects(open(mine.folder), { code: 'corrupt', message: /does not continue/ });
  });

  it('with the bodies of another journal are refused and closed', {
    skip: process.platform !== 'linux',
  }, async (t) => {
    const [mine, other] = [await several(t), await several(t)];
    const name = `${mine.bases[1]}.bodies`;
    await cp(join(other.folder, name), join(mine.folder, name));
    await assert.rejects(SegmentReader.open(mine.folder, Number(mine.bases[1])), /another journal/);
    for (const fd of await readdir('/proc/self/fd'))
      assert.notEqual(await readlink(`/proc/self/fd/${fd}`).catch(() => ''), join(mine.folder, name));
  });

  it('under a wrong name are refused', async (t) => {
    const { folder, bases } = await several(t);
    for (const kind of ['log', 'bodies']) {
      await rename(join(folder, `${bases.at(-1)}.${kind}`), join(folder, `000000000099.${kind}`));
    }
    await assert.rejects(open(folder), { code: 'corrupt' });
  });

  it('left incomplete by a rotation are recreated', async (t) => {
    for (const [log, bodies] of [
      [0, undefined],
      [100, 0],
      [HEADER_SIZE, 7],
      [undefined, HEADER_SIZE],
    ]) {
      const w = await written(t, [2]);
      const header = w.log.subarray(0, HEADER_SIZE);
      if (log !== undefined) await writeFile(join(w.folder, '000000000002.log'), header.subarray(0, log));
      if (bodies !== undefined) {
        await writeFile(join(w.folder, '000000000002.bodies'), header.subarray(0, bodies));
      }
      await holds(w.folder, w.events, 2);
    }
  });

  it('written by a newer version are left alone', async (t) => {
    const w = await written(t, [1]);
    const newer = Buffer.from(w.log);
    newer.writeUInt32BE(3, 8);
    await put(w, { log: newer });
    await assert.rejects(open(w.folder), { code: 'corrupt', message: /newer Lockholm/ });
    await truncate(join(w.folder, LOG), 3);
    await truncate(join(w.folder, BODIES), 3);
    const journal = await open(w.folder);
    assert.equal(journal.size, 0);
    await journal.close();
  });
});

it('randomly damaged files yield a prefix of the written events, or are refused', async (t) => {
  const w = await written(t, [3, 1, 4, 2]);
  const ids = w.events.map(({ id }) => id);
  const random = seeded('journal files');
  for (let round = 0; round < rounds(150); round += 1) {
    const changes: Record<'log' | 'bodies', Buffer> = { log: w.log, bodies: w.bodies };
    const count = 1 + random.below(3);
    for (let change = 0; change < count; change += 1) {
      const kind = random.pick(['log', 'bodies'] as const);
      const file = changes[kind];
      const at = random.below(file.length);
      changes[kind] = random.pick([
        () => flip(file, at, 1 + random.below(255)),
        () => file.subarray(0, at),
        () => Buffer.concat([file, random.bytes(random.below(200))]),
        () => Buffer.concat([file.subarray(0, at), random.bytes(4), file.subarray(at)]),
      ])();
    }
    await put(w, changes);
    try {
      const journal = await open(w.folder);
      const found = (await collect(journal.read(0))).map(({ id }) => id);
      await journal.close();
      assert.deepEqual(found, ids.slice(0, found.length));
      // One change alone never costs a write before the last one.
      if (count === 1) assert(found.length >= 8, `${found.length} of ${w.events.length} in round ${round}`);
    } catch (error) {
      if ((error as { code?: string }).code !== 'corrupt') throw error;
    }
  }
});
