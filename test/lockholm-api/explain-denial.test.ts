/** The search for a denial by its id, in an audit log whose clock the tests set. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { newUuid } from '../../src/base/crypto/random-uuid.ts';
import { LogSearch } from '../../src/cloudtrail/search.ts';
import { findDenial } from '../../src/lockholm-api/explain-denial.ts';
import { searchRefusals } from '../../src/platform/audit/views/refusals.ts';
import { ACCOUNT, event, keyArn, NODE, temporaryFolder } from '../platform/audit/sample.ts';
import { openJournal } from '../support/journal.ts';

const MINUTE_MS = 60_000;
const decision = { action: 'kms:Decrypt', resource: keyArn(), missing: ['resource'], statements: [] };

async function openLog(t: TestContext) {
  const clock = { time: Date.UTC(2026, 10, 24), now: () => clock.time };
  const journal = await openJournal(await temporaryFolder(t), { node: NODE, clock, isLazy: true });
  const parts = { refusals: searchRefusals(journal), search: new LogSearch(journal) };
  return {
    clock,
    [Symbol.asyncDispose]: () => journal.close(),
    /** Logs successful calls, in one batch each minute. */
    async pass(minutes: number, callsPerMinute = 1) {
      for (let minute = 0; minute < minutes; minute++) {
        clock.time += MINUTE_MS;
        const call = () => journal.append(event({ time: clock.time }));
        await Promise.all(Array.from({ length: callsPerMinute }, call));
        await journal.catchUp();
      }
    },
    /** Logs a denial, and returns its request id. */
    async deny(requestId = newUuid(clock.time)) {
      await journal.append(event({ requestId, time: clock.time, errorCode: 'AccessDenied', decision }));
      await journal.catchUp();
      return requestId;
    },
    /** Searches as DecodeAuthorizationMessage does. */
    decode: async (id: string) => (await parts.refusals.find(ACCOUNT, id))?.envelope.requestId,
    /** Searches as `lockholm policy explain` does. */
    async explain(Message: string) {
      let page = await findDenial(parts, ACCOUNT, { Message });
      while (page.NextToken !== undefined)
        page = await findDenial(parts, ACCOUNT, { Message, NextToken: page.NextToken });
      return page.event?.envelope.requestId;
    },
  };
}

test('a denial is found an hour and 10,000 calls later, also if its request was open for that long', async (t) => {
  await using log = await openLog(t);
  const [early, slow] = [await log.deny(), newUuid(log.clock.time)];
  await log.pass(5, 2100);
  await log.deny(slow);
  log.clock.time += 60 * MINUTE_MS;
  await log.pass(1);
  assert.deepEqual([await log.decode(early), await log.explain(early)], [early, early]);
  assert.equal(await log.explain(slow), slow);
});

test('a denial is found although the clock was a day ahead for a while', async (t) => {
  await using log = await openLog(t);
  log.clock.time += DAY_MS;
  await log.pass(6);
  const whileAhead = await log.deny();
  log.clock.time -= DAY_MS;
  const afterwards = await log.deny();
  assert.equal(await log.decode(afterwards), afterwards);
  await log.pass(12);
  for (const id of [whileAhead, afterwards]) assert.equal(await log.explain(id), id);
});

test('a denial with an id of version 0.7.0 is explained, and an invented id is not', async (t) => {
  await using log = await openLog(t);
  const id = await log.deny('1234abcd-12ab-44cd-86ef-123456789012');
  assert.equal(await log.explain(id), id);
  for (const time of [0, log.clock.time, 2 ** 48 - 1])
    assert.equal(await log.explain(newUuid(time)), undefined);
});
