import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { ApiProcessRows } from '../../../src/platform/database/rows-contract.ts';
import { untypedTable } from '../../../src/platform/database/table.ts';
import { ClockGuard } from '../../../src/platform/jobs/clock-guard.ts';
import { JobRunner, schedule } from '../../../src/platform/jobs/job-runner.ts';
import { isLocked } from '../../../src/s3/model/lock.ts';
import { deleteRow, overwriteRow } from '../../support/rows.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';

const START = Date.UTC(2026, 0, 1);
const HOUR_MS = 3_600_000;

describe('the last known time in the store', () => {
  let opened: Awaited<ReturnType<typeof temporaryStore>>;
  let rows: ApiProcessRows;
  beforeEach(async () => {
    opened = await temporaryStore();
    rows = await openRows(opened.store, new HmacAuthenticator());
  });
  afterEach(() => opened.destroy());

  const guard = (lastTime = 0) => new ClockGuard({ rows, lastTime: () => lastTime });
  const row = () => rows.get(untypedTable('setting').as<{ readonly known: number }>(), 'clock-guard');

  it('costs no more than one write an hour', async () => {
    const which = guard();
    for (let minute = 0; minute <= 120; minute += 1) await which.check(START + minute * 60_000);
    assert.equal((await row())?.version, 3);
  });

  it("is used to check the clock if the journal's last time is earlier", async () => {
    await guard().check(START);
    for (const lastTime of [0, START - 30 * DAY_MS]) {
      assert.equal(await guard(lastTime).check(START + DAY_MS), undefined);
      await overwriteRow(rows, 'setting', 'clock-guard', mark(START));
      const doubt = await guard(lastTime).check(START + DAY_MS + 1);
      assert.deepEqual(doubt, { known: START, seen: START + DAY_MS + 1, ahead: DAY_MS + 1 });
      await deleteRow(rows, 'setting', 'clock-guard');
      await guard().check(START);
    }
  });

  it('shows a jump although another node, or a start that failed, has already logged the new time', async () => {
    await guard().check(START);
    const now = START + 30 * DAY_MS;
    assert.equal(await guard(now).mayDestroy(now), false);
    assert.equal(await guard(now).trustedTime(now), START);
  });

  /**
   * Reads the clock on each of these days, with a new guard as after a restart. Returns the trusted day after
   * the last.
   */
  async function trustedAfter(...days: number[]): Promise<number> {
    let trusted = 0;
    for (const day of days) trusted = await guard().trustedTime(START + day * DAY_MS);
    return (trusted - START) / DAY_MS;
  }

  it('counts the time in which the server is off as a further jump, and not as its pause', async () => {
    assert.equal(await trustedAfter(0, 2, 4, 5, 6, 7), 0);
    assert.equal(await trustedAfter(8), 8);
  });

  it('ends no lock early if the clock was set ahead while the server was off, and delays no later one', async () => {
    const at = (day: number) => START + day * DAY_MS;
    const isLockedOn = (day: number, written: number, until: number) =>
      isLocked(
        { modified: at(written), lock: { retention: { mode: 'COMPLIANCE', until: at(until) } } },
        false,
        {
          trustedTime: (since) => guard().trustedTime(at(day), since),
        },
      );
    await trustedAfter(0, 2, 3);
    assert.deepEqual([await isLockedOn(4, 0, 3), await isLockedOn(4, 2, 3)], [true, false]);
    assert.deepEqual([await isLockedOn(5, 0, 3), await isLockedOn(5, 0, 4)], [false, true]);
    await trustedAfter(11, 12, 13, 14, 15, 16, 17);
    assert.equal(await guard().unconfirmedMs(), 8 * DAY_MS);
    assert.deepEqual([await isLockedOn(17, 0, 9), await isLockedOn(17, 0, 10)], [false, true]);
    assert.deepEqual([await isLockedOn(17, 5, 11), await isLockedOn(17, 5, 12)], [false, true]);
    await guard().acknowledgeClock(at(17));
    assert.equal(await isLockedOn(17, 0, 17), false);
  });

  it('forgets none of very many jumps', async () => {
    await trustedAfter(0);
    for (let day = 0; day < 280; day += 4) await trustedAfter(day + 2, day + 3, day + 4);
    assert.equal(await guard().trustedTime(START + 280 * DAY_MS, START), START + 140 * DAY_MS);
  });

  it('treats a hand-over like time in which the server was off, although the clock was read', async () => {
    assert.equal(await trustedAfter(0, 1, 2, 3), 3);
    for (const _ of ['first', 'repeated']) await guard().recordTimeOff(START, START + 3 * DAY_MS);
    assert.equal(await guard().mayDestroy(START + 3 * DAY_MS), false);
    assert.equal(await trustedAfter(4, 5), 0);
    assert.equal(await trustedAfter(6), 6);
  });

  it('stays where it was after jumps of more than seven days, although destruction resumes', async () => {
    assert.equal(await trustedAfter(0, 4, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17), 0);
    assert.equal(await guard().mayDestroy(START + 17 * DAY_MS), true);
  });

  it('waits for an operator after a jump under a running process, unless the clock was only behind', async () => {
    const running = guard();
    for (const day of [0, -2, 0, 1, 2]) await running.check(START + day * DAY_MS);
    assert.equal(await running.check(START + 2 * DAY_MS), undefined);
    await running.check(START + 4 * DAY_MS);
    assert.equal(await trustedAfter(5, 6, 7), 2);
  });

  it('still waits for an operator if a hand-over ends after such a jump', async () => {
    const running = guard();
    for (const day of [0, 3]) await running.check(START + day * DAY_MS);
    await running.recordTimeOff(START, START + 3 * DAY_MS);
    assert.equal(await trustedAfter(4, 5, 6, 7), 0);
  });

  it('follows a clock that is corrected days after its jump', async () => {
    assert.equal(await trustedAfter(0, 365, 366, 367, 2), 2);
  });

  for (const [days, resumed] of [
    [3, ['destroy', 'expire']],
    [400, ['destroy']],
  ] as const)
    it(`lets jobs resume automatically after a jump of ${days} days`, async () => {
      const ran: string[] = [];
      const run = async ({ kind }: { kind: string }) => void ran.push(kind);
      const handlers = {
        destroy: { destructive: true, run },
        expire: { destructive: 'needs-trust', run },
      } as const;
      for (const kind of Object.keys(handlers))
        await rows.commit(schedule({ id: kind, kind, due: START + DAY_MS, payload: {} }));
      let now = START + days * DAY_MS;
      const parts = { rows, handlers, clock: { now: () => now }, log: () => undefined, owner: 'api-process' };
      const runner = new JobRunner({ ...parts, guard: guard(START) });
      for (let day = 0; day <= Math.min(days, 7); day += 1) {
        assert.equal(ran.length, 0);
        now = START + (days + day) * DAY_MS;
        await runner.poll();
        await runner.idle();
      }
      await runner.stop();
      assert.deepEqual([ran.sort(), runner.status().needsOperator ?? false], [resumed, days > 7]);
    });

  it('moves back when the clock is set back', async () => {
    const which = guard();
    await which.check(START + 20 * HOUR_MS);
    await which.check(START);
    assert.equal((await row())?.value.known, START);
    assert.notEqual(await guard().check(START + DAY_MS + 1), undefined);
  });
});

it('object retention does not expire while the clock is in doubt', async () => {
  const { store, destroy } = await temporaryStore();
  const rows = await openRows(store, new HmacAuthenticator());
  const guard = new ClockGuard({ rows, lastTime: () => 0 });
  await guard.check(START);
  const retention = { mode: 'GOVERNANCE', until: START + 2 * HOUR_MS } as const;
  const isLockedAt = (now: number) =>
    isLocked({ lock: { retention }, modified: START }, false, { trustedTime: () => guard.trustedTime(now) });
  assert.equal(await isLockedAt(START + HOUR_MS), true);
  assert.equal(await isLockedAt(START + 30 * DAY_MS), true);
  assert.equal(await isLockedAt(START + 2 * HOUR_MS), false);
  await destroy();
});

const mark = (known: number) => ({ doubt: null, known });
