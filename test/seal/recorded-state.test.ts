import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { RowError } from '../../src/platform/database/rows-contract.ts';
import { encodeServerEvent } from '../../src/platform/service/server-event.ts';
import { RecordedStates, recordedSince } from '../../src/seal/domain-keys/recorded-state.ts';
import { type LoneNode, startLoneNode, type TestNode } from '../operator/node.ts';
import { overwriteRow } from '../support/rows.ts';

let here: LoneNode;
let node: TestNode;
before(async () => {
  here = await startLoneNode();
  node = here.node;
});
after(() => here.stop());

/** Notes from where the journal is read. */
function watched() {
  const from: number[] = [];
  const journal = {
    get size() {
      return node.journal.size;
    },
    get lastSegment() {
      return node.journal.lastSegment;
    },
    isShared: false,
    catchUp: async () => undefined,
    keepFrom: () => undefined,
    read(index: number) {
      from.push(index);
      return node.journal.read(index);
    },
  };
  return { from, journal };
}
const states = (name: string, journal = watched().journal) =>
  new RecordedStates(node.rows, Object.assign(journal, { name }));

test('the last state is found by reading the journal from the saved mark', async () => {
  const { epoch } = await node.domain.rotate();
  const first = states('a');
  assert.equal((await first.read()).epoch, epoch);
  await first.save();
  const mark = node.journal.size;
  await node.domain.rotate();
  const { from, journal } = watched();
  assert.equal((await states('a', journal).read()).epoch, epoch + 1);
  assert.deepEqual(from, [mark]);
});

test('an event that only quotes the name of a state change is ignored', async () => {
  const before = await recordedSince(node.journal);
  const forged = encodeServerEvent(node.parts, 'Other', { epoch: 99, reason: '"name":"DomainStateChanged"' });
  await node.journal.append(forged);
  assert.deepEqual(await recordedSince(node.journal), before);
});

test('a mark of another journal is not used', async () => {
  const value = { index: node.journal.size + 1, epoch: 77, sha256: '' };
  await overwriteRow(node.rows, 'setting', 'domain-recorded/b', value);
  assert.deepEqual(await states('b').read(), await recordedSince(node.journal));
});

test('a forged mark is refused', async () => {
  const content = Buffer.from(JSON.stringify({ index: node.journal.size, epoch: 0, sha256: randomUUID() }));
  const row = {
    table: 'setting',
    id: 'domain-recorded/c',
    version: 1,
    content,
    mac: Buffer.alloc(33),
  } as const;
  await node.store.commit({ put: [row] });
  await assert.rejects(states('c').read(), RowError);
});
