import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { RecordedStates, STATE_EVENT } from '../../src/seal-rotation/domain-keys/recorded-state.ts';
import { setUp } from '../platform/audit/derived.ts';

async function withStates(t: TestContext, ...epochs: readonly number[]) {
  const site = await setUp(t);
  const record = (epoch: number, name = STATE_EVENT) =>
    site.append({
      type: 'LockholmEvent',
      name,
      additionalEventData: { epoch, sha256: `"name":"${STATE_EVENT}"` },
    });
  for (const epoch of epochs) record(epoch);
  return { ...site, record, epoch: async () => (await new RecordedStates(site.parts).read()).epoch };
}

test('the highest epoch counts, but not in an event that only quotes the name of a state change', async (t) => {
  const { record, epoch } = await withStates(t, 1, 3, 2);
  record(99, 'Other');
  assert.equal(await epoch(), 3);
});

test('retention waits for a snapshot and for a repeated entry, and the snapshot hides no later state', async (t) => {
  const { parts, journal, record, epoch } = await withStates(t, 1);
  const states = new RecordedStates(parts);
  await states.keepUp(() => assert.fail());
  journal.lastSegment = 1;
  await states.keepUp(async () => void record(1));
  await states.keepUp(() => assert.fail());
  assert.deepEqual(
    journal.keepFrom.mock.calls.map((call) => call.arguments),
    [[0], [1], [1]],
  );
  journal.first = 1;
  record(2);
  assert.equal(await epoch(), 2);
});

test('a forged page is rebuilt before a start uses it', async (t) => {
  const { parts, journal, stored, overwrite, damage, epoch } = await withStates(t, 1, 2);
  journal.lastSegment = 1;
  await new RecordedStates(parts).keepUp(() => assert.fail());
  for (const page of await stored('domain/page/')) await overwrite(page, '[]');
  assert.deepEqual([await epoch(), damage.length], [2, 1]);
});

test('a state whose entry lost its body is not skipped', async (t) => {
  const { entries, epoch } = await withStates(t, 1);
  entries[0] = { ...(entries[0] ?? assert.fail()), body: Buffer.alloc(0) };
  await assert.rejects(epoch(), /its body was erased/);
});

test('a journal that was lost records no state, whatever its snapshot says', async (t) => {
  const { parts, journal, entries, epoch } = await withStates(t, 1, 2);
  journal.lastSegment = 1;
  await new RecordedStates(parts).keepUp(() => assert.fail());
  entries.length = 0;
  assert.equal(await epoch(), 0);
});

test('a snapshot does not hide a state whose block was damaged and then repaired', async (t) => {
  const { parts, journal, entries, epoch } = await withStates(t, 1, 2);
  async function* read(index: number, _filter?: unknown, onGap?: () => void) {
    yield* entries.slice(index, 1);
    onGap?.();
  }
  journal.lastSegment = 1;
  await new RecordedStates({ ...parts, journal: { ...journal, read } }).keepUp(async () => undefined);
  assert.equal(await epoch(), 2);
});
