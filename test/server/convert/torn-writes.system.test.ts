/**
 * A write goes over zeros, and a power cut leaves any of its sectors unwritten: each such end is told from
 * damage.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import type { EventFacts } from '../../../src/server/platform/audit/contract.ts';
import { type Random, rounds, seeded } from '../../support/random.ts';
import { BODIES, flip, holds, LOG, put, read, refuses, type Written, written } from './written.ts';

const KINDS = ['log', 'bodies'] as const;
type Kind = (typeof KINDS)[number];
const SECTOR = 512;

/** Places of the sectors that a write which began with record `first` reached into. */
function sectors(w: Written, kind: Kind, first: number, size = SECTOR): readonly number[] {
  const from = Math.floor((w.starts[kind][first] ?? 0) / size);
  return Array.from({ length: Math.ceil(w[kind].length / size) - from }, (_, each) => (from + each) * size);
}

/** Without what record `first` and later ones put into these sectors. */
function without(file: Buffer, from: number, lost: readonly number[], size = SECTOR): Buffer {
  const left = Buffer.from(file);
  for (const at of lost) left.subarray(Math.max(at, from), Math.max(at + size, from)).fill(0);
  return left;
}

const isWhole = (w: Written, kind: Kind, left: Buffer, record: number): boolean => {
  const [from = 0, to = w[kind].length] = w.starts[kind].slice(record, record + 2);
  return left.subarray(from, to).equals(w[kind].subarray(from, to));
};

/** How many records are there, one after another, in both files. */
function wholeRecords(w: Written, left: Record<Kind, Buffer>): number {
  const broken = w.events.findIndex(
    (_, record) => !KINDS.every((kind) => isWhole(w, kind, left[kind], record)),
  );
  return broken === -1 ? w.events.length : broken;
}

async function keeps(w: Written, left: Record<Kind, Buffer>, what: string): Promise<void> {
  await put(w, left);
  const { length: size } = await read(w.folder).catch((error: Error) =>
    assert.fail(`${what}: ${error.message}`),
  );
  assert.equal(size, wholeRecords(w, left), what);
}

/** Two writes, of which the second begins at this place of a sector in both files. */
async function writtenAt(t: TestContext, begin: number, last: Partial<EventFacts> = {}): Promise<Written> {
  const plain = await written(t, [4, 1], () => ({ name: 'N', userAgent: '' }));
  const [names = 0, agent = 0] = KINDS.map(
    (kind) => (2 * SECTOR + begin - ((plain.starts[kind][4] ?? 0) % SECTOR)) % SECTOR,
  );
  const w = await written(t, [4, 1], (index) => ({
    name: 'N'.repeat(index < 4 ? 1 + Math.floor((names + index) / 4) : 1),
    userAgent: index === 0 ? 'u'.repeat(agent) : '',
    ...(index === 4 ? last : {}),
  }));
  for (const kind of KINDS) assert.equal((w.starts[kind][4] ?? 0) % SECTOR, begin % SECTOR);
  return w;
}

const room = Buffer.alloc(3000);
const some = (random: Random, of: readonly number[]) => {
  const odds = 1 + random.below(9);
  return of.filter(() => random.below(10) < odds);
};

describe('a power cut', () => {
  it('is survived whichever sectors of the last write were stored', async (t) => {
    const w = await written(t, [2, 3]);
    const all = KINDS.flatMap((kind) => sectors(w, kind, 2).map((at) => ({ kind, at })));
    assert(all.length >= 6 && all.length <= 12);
    for (let subset = 0; subset < 2 ** all.length; subset += 1) {
      const lost = all.filter((_, bit) => (subset >> bit) & 1);
      const left = (kind: Kind) => {
        const places = lost.filter((each) => each.kind === kind).map(({ at }) => at);
        return Buffer.concat([without(w[kind], w.starts[kind][2] ?? 0, places), room]);
      };
      await keeps(w, { log: left('log'), bodies: left('bodies') }, `subset ${subset}`);
    }
    await holds(w.folder, w.events, 2);
  });

  it('is survived wherever in a sector the write begins', async (t) => {
    for (let begin = SECTOR - 10; begin < SECTOR + 3; begin += 1) {
      const w = await writtenAt(t, begin);
      for (const kind of KINDS) {
        const all = sectors(w, kind, 4);
        for (let subset = 0; subset < 2 ** all.length; subset += 1) {
          const lost = all.filter((_, bit) => (subset >> bit) & 1);
          const left = Buffer.concat([without(w[kind], w.starts[kind][4] ?? 0, lost), room]);
          const other = { log: w.log, bodies: w.bodies, [kind]: left };
          await keeps(w, other, `${kind} from ${begin}, subset ${subset}`);
        }
      }
    }
  });

  it('is survived within the length prefix of a long body', async (t) => {
    const requestParameters = { long: 'x'.repeat(70_000) };
    for (const begin of [SECTOR - 2, SECTOR - 1]) {
      const w = await writtenAt(t, begin, { requestParameters });
      const from = w.starts.bodies[4] ?? 0;
      const left = without(w.bodies, from, [Math.floor(from / SECTOR) * SECTOR]);
      await keeps(w, { log: w.log, bodies: Buffer.concat([left, room]) }, `from ${begin}`);
    }
  });

  it('is survived with large writes, with large sectors, and at the end of the file', async (t) => {
    const random = seeded('power cuts');
    for (const batches of [[40], [1, 60], [3, 1, 25]]) {
      const w = await written(t, batches);
      const first = w.events.length - (batches.at(-1) ?? 0);
      for (let round = 0; round < rounds(60); round += 1) {
        const size = random.pick([SECTOR, 4096]);
        const left = (kind: Kind) => {
          const from = w.starts[kind][first] ?? 0;
          const file = without(w[kind], from, some(random, sectors(w, kind, first, size)), size);
          if (random.below(3) > 0) return Buffer.concat([file, room]);
          return file.subarray(0, from + random.below(file.length - from + 1));
        };
        await keeps(w, { log: left('log'), bodies: left('bodies') }, `round ${round} of ${batches}`);
      }
      await holds(
        w.folder,
        w.events,
        wholeRecords(w, { log: await readLeft(w, LOG), bodies: await readLeft(w, BODIES) }),
      );
    }
  });
});

const readLeft = (w: Written, name: string) => readFile(join(w.folder, name));

describe('damage that is not a torn write', () => {
  it('is refused: a lost sector before a record of a later write, whatever else is lost', async (t) => {
    const w = await written(t, [2, 3, 3]);
    const random = seeded('lost sectors');
    let refused = 0;
    for (const kind of KINDS) {
      const [from = 0, later = 0] = [w.starts[kind][2], w.starts[kind][5]];
      for (const hole of sectors(w, kind, 2).filter((at) => at < later)) {
        for (let round = 0; round < 12; round += 1) {
          const torn = (each: Kind) =>
            without(w[each], w.starts[each][5] ?? 0, some(random, sectors(w, each, 5)));
          const left = { log: torn('log'), bodies: torn('bodies') };
          left[kind] = Buffer.concat([without(left[kind], from, [hole]), room]);
          const hasLater = [5, 6, 7].some((record) =>
            KINDS.some((each) => isWhole(w, each, left[each], record)),
          );
          if (!hasLater || wholeRecords(w, left) >= 5) continue;
          await refuses(w, left, kind === 'log' ? LOG : BODIES);
          refused += 1;
        }
      }
    }
    assert(refused > 20);
  });

  it('is refused: the same records lost in both files, with later ones intact', async (t) => {
    const w = await written(t, [1, 20, 1, 20]);
    for (const [from, to] of [
      [1, 22],
      [5, 30],
      [20, 23],
      [21, 40],
    ] as const) {
      const hole = (kind: Kind) => Buffer.from(w[kind]).fill(0, w.starts[kind][from], w.starts[kind][to]);
      await refuses(w, { log: hole('log'), bodies: hole('bodies') }, LOG);
    }
  });

  it('is refused: a changed bit, wherever in a sector the record begins', async (t) => {
    for (let begin = SECTOR - 8; begin < SECTOR + 1; begin += 1) {
      const w = await writtenAt(t, begin);
      for (const kind of KINDS) {
        const changed = Buffer.concat([flip(w[kind], (w.starts[kind][4] ?? 0) + 200), room]);
        await refuses(w, { [kind]: changed }, kind === 'log' ? LOG : BODIES);
      }
    }
  });

  it('is refused: a changed bit, also in the last write', async (t) => {
    const w = await written(t, [1, 4]);
    for (const kind of KINDS) {
      for (const [record, start] of w.starts[kind].entries()) {
        // A length that begins in another sector may be what is left of a longer one.
        if (start % SECTOR > SECTOR - 4) continue;
        const end = w.starts[kind][record + 1] ?? w[kind].length;
        for (let at = start + 8; at < end; at += 29) {
          const changed = Buffer.concat([flip(w[kind], at, 1 << (at % 8)), room]);
          await refuses(w, { [kind]: changed }, kind === 'log' ? LOG : BODIES);
        }
      }
    }
  });
});
