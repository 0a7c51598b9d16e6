/** The limits of sign-in links that need a clock, or more calls than a test of the server can afford. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../src/core/call.ts';
import type { Clock } from '../../src/core/clock.ts';
import { FIRST_ACCOUNT as account, rootArn } from '../../src/core/ids.ts';
import { ConsoleSessions } from '../../src/platform/auth/console-sessions.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';

const MINUTE = 60_000;
const root: Caller = {
  type: 'Root',
  account,
  arn: rootArn(account),
  principalId: account,
  accessKeyId: 'test',
};

function setUp() {
  const state = { now: 0 };
  const sessions = new ConsoleSessions({
    rows: { get: async () => undefined } as unknown as Rows,
    clock: { now: () => state.now } as Clock,
    sessionKeys: () => [{ id: 1, created: 0 }],
    isDev: true,
  });
  return { state, sessions };
}

const temporary = {
  accessKeyId: 'test',
  key: 1,
  type: 'Root',
  account,
  source: '',
  issued: 0,
  expires: 900,
} as const;

for (const [name, kind, caller, minutes] of [
  ['a link lasts five minutes', 'link', root, 5],
  ['a session lasts twelve hours', 'session', root, 720],
  ['a session ends with temporary credentials', 'session', { ...root, session: temporary }, 15],
] as const)
  test(name, async () => {
    const { state, sessions } = setUp();
    const { id, expires } = sessions.create(kind, caller);
    assert.equal(expires, minutes * MINUTE);
    state.now = expires - 1;
    assert.deepEqual((await sessions.find(id))?.caller.session, caller.session);
    assert.equal((await sessions.find(id))?.caller.arn, root.arn);
    state.now = expires;
    assert.equal(await sessions.find(id), undefined);
  });

test('a credential has 16 links', async () => {
  const { sessions } = setUp();
  const [first = '', second = ''] = Array.from({ length: 17 }, () => sessions.create('link', root).id);
  assert.equal(await sessions.find(first), undefined);
  assert.ok(await sessions.find(second));
});

test('an account has 1,000 sessions, and the role with the most cannot keep out the others', async () => {
  const { sessions } = setUp();
  const earlier = sessions.create('session', root).id;
  const flood = Array.from({ length: 1100 }, (_, i) => {
    const session = { ...temporary, source: 'AROAFLOOD' };
    return sessions.create('session', { ...root, accessKeyId: `key${i}`, principalId: `name${i}`, session })
      .id;
  });
  assert.ok(await sessions.find(sessions.create('link', root).id));
  assert.ok(await sessions.find(earlier));
  assert.equal(flood.filter((consoleKey) => sessions.end('session', { ...root, consoleKey })).length, 998);
});
