import assert from 'node:assert/strict';
import { it } from 'node:test';
import { parseBody, parseEnvelope } from '../../../src/audit-verifier/log/entry.ts';
import { type EncodedEvent, JournalError } from '../../../src/platform/audit/contract.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { retryWhileFull } from '../../../src/platform/audit/journal/retry-full-journal.ts';
import { NODE } from './sample.ts';

const parts = { encodeEvent: createEncoder(NODE), home: { account: '000000000000', region: 'us-east-1' } };

it('a full journal is retried until it accepts an event, which records when the outage began', async (t) => {
  const full = new JournalError('full', 'no space');
  const { promise, resolve } = Promise.withResolvers<EncodedEvent>();
  let left = 3;
  let time = Date.UTC(2026, 10, 24);
  const journal = {
    failure: full as JournalError | undefined,
    async append(event: EncodedEvent) {
      left -= 1;
      time += 1_000;
      if (left > 0) throw full;
      this.failure = undefined;
      resolve(event);
    },
  };
  t.after(retryWhileFull({ ...parts, journal, clock: { now: () => time }, everyMs: 1 }));
  // The watch alone keeps no process alive.
  const alive = setInterval(() => undefined, 1_000);
  const event = await promise;
  clearInterval(alive);
  const { name, time: said } = parseEnvelope(event);
  assert.deepEqual([name, said], ['JournalResumed', '2026-11-24T00:00:02.000Z']);
  assert.deepEqual(parseBody(event)?.additionalEventData, { refusedSince: '2026-11-24T00:00:00.000Z' });
  assert.equal(left, 0);
});

it('attempts do not pile up behind one that hangs', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const append = t.mock.fn(() => new Promise<void>(() => undefined));
  const journal = { failure: new JournalError('unavailable', 'no answer'), append };
  t.after(retryWhileFull({ ...parts, journal, clock: { now: () => 0 } }));
  t.mock.timers.tick(5000);
  assert.equal(append.mock.callCount(), 1);
});
