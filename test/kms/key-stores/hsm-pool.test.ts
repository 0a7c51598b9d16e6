/** How KMS spreads, repeats and ends its calls to the HSMs of a key store. The connections are stand-ins. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { discardPasswordAtRemaining } from '../../../src/kms/key-stores/cloudhsm/discard-password.ts';
import { NotConnected } from '../../../src/kms/key-stores/cloudhsm/failures.ts';
import { findLogin } from '../../../src/kms/key-stores/cloudhsm/find-login.ts';
import { answerAsHsms, openPool, parts, store } from './connected-store.ts';

const busy = new HsmError('busy', 'too many calls');

/** The HSMs answer logins once `accepted` resolves. */
function setUp(t: TestContext, accepted = Promise.resolve()) {
  const warn = t.mock.fn();
  const { connect, close } = answerAsHsms(t, () => accepted.then(() => undefined));
  return { pool: openPool(t, parts.clusters, warn), connect, close, warn };
}

test('a call alternates between busy HSMs, and gives up after five tries', async (t) => {
  const { pool } = setUp(t);
  await turn();
  const tried: string[] = [];
  const call = pool.run(async ({ hsmId }) => {
    if (tried.push(hsmId) < 10) throw busy;
  });
  await assert.rejects(call, busy);
  assert.equal(tried.join(''), 'ababa');
});

test('if the store is disconnected during the last try, the caller gets that as the reason', async (t) => {
  const { pool } = setUp(t);
  let tries = 0;
  const call = pool.run(async () => {
    if (++tries === 5) pool.close();
    throw busy;
  });
  await assert.rejects(call, NotConnected);
});

test('a store that is disconnected while it looks for its HSMs dials none', async (t) => {
  const { pool, connect } = setUp(t);
  pool.close();
  await turn();
  assert.equal(connect.mock.callCount(), 0);
});

test('logins that succeed after the store was disconnected are closed without a warning', async (t) => {
  const accepted = Promise.withResolvers<void>();
  const { pool, close, warn } = setUp(t, accepted.promise);
  await turn();
  pool.close();
  accepted.resolve();
  await turn();
  assert.deepEqual([close.mock.callCount(), warn.mock.callCount()], [2, 0]);
});

test('a fault of the server during a login is not blamed on the HSM', async (t) => {
  const fault = new RangeError('a fault of the server');
  t.mock.method(HsmConnection, 'connect', () => Promise.reject(fault));
  const unheard = { state: 'unheard', since: 0, receipt: '', time: 0, notReached: ['a'] } as const;
  await assert.rejects(findLogin(store, parts, false), fault);
  await assert.rejects(discardPasswordAtRemaining(unheard, store, parts), fault);
});
