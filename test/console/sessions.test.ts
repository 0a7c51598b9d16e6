/** The limits of sign-in links that need a clock, or more calls than a test of the server can afford. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller } from '../../src/base/aws/call.ts';
import type { Clock } from '../../src/base/clock.ts';
import { FIRST_ACCOUNT as account, rootArn } from '../../src/base/ids.ts';
import type { Engine } from '../../src/keys/engine/protocol/messages.ts';
import { ConsoleSessions } from '../../src/platform/auth/console-sessions.ts';
import type { Rows, RowsChange, Stored } from '../../src/platform/database/rows-contract.ts';

const MINUTE = 60_000;
const root: Caller = {
  type: 'Root',
  account,
  arn: rootArn(account),
  principalId: account,
  accessKeyId: 'test',
};

/** A real store would make the test with 1,100 sessions slow. */
function rowsInMemory(): Rows {
  const all = new Map<string, Stored<object>>();
  return {
    get: async (_table: unknown, id: string) => all.get(id),
    scanPastDamage: async (_table: unknown, _prefix: string, { after }: { after?: string }) =>
      after ? [] : [...all.values()],
    async commit({ put = [], delete: deleted = [] }: RowsChange) {
      for (const { id, value } of put) all.set(id, { id, value, version: 1, mac: '' });
      for (const { id } of deleted) all.delete(id);
    },
  } as unknown as Rows;
}

function setUp() {
  const state = { now: 0, keys: [{ id: 1, created: 0 }] };
  const sessions = new ConsoleSessions({
    rows: rowsInMemory(),
    engine: { call: async () => ({ secret: '' }) } as unknown as Engine,
    isShared: false,
    clock: { now: () => state.now } as Clock,
    sessionKeys: () => state.keys,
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
    const { id, expires } = await sessions.create(kind, caller);
    assert.equal(expires, minutes * MINUTE);
    state.now = expires - 1;
    assert.deepEqual((await sessions.find(id))?.caller.session, caller.session);
    assert.equal((await sessions.find(id))?.caller.arn, root.arn);
    state.now = expires;
    assert.equal(await sessions.find(id), undefined);
  });

test('a session ends when the key of its temporary credentials is dropped, although its own key is kept', async () => {
  const { state, sessions } = setUp();
  state.keys.unshift({ id: 2, created: 0 });
  const { id } = await sessions.create('session', { ...root, session: temporary });
  assert.ok(await sessions.find(id));
  state.keys.pop();
  assert.equal(await sessions.find(id), undefined);
});

test('a credential has 16 links', async () => {
  const { sessions } = setUp();
  const [first = '', second = ''] = await Array.fromAsync(
    { length: 17 },
    async () => (await sessions.create('link', root)).id,
  );
  assert.equal(await sessions.find(first), undefined);
  assert.ok(await sessions.find(second));
});

test('an account has 1,000 sessions, and the role with the most cannot keep out the others', async () => {
  const { sessions } = setUp();
  const earlier = (await sessions.create('session', root)).id;
  const flood = await Array.fromAsync({ length: 1100 }, async (_, i) => {
    const session = { ...temporary, source: 'AROAFLOOD' };
    return (
      await sessions.create('session', { ...root, accessKeyId: `key${i}`, principalId: `name${i}`, session })
    ).id;
  });
  assert.ok(await sessions.find((await sessions.create('link', root)).id));
  assert.ok(await sessions.find(earlier));
  const ended = await Array.fromAsync(flood, (consoleKey) =>
    sessions.end('session', { ...root, consoleKey }),
  );
  assert.equal(ended.filter(Boolean).length, 998);
});
