/** What callers of KMS see if an HSM's answer is wrong or comes too late. The HSM is a stand-in. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newKeyId } from '../../../../../src/base/ids.ts';
import { NAME_SIZE } from '../../../../../src/keys/engine/protocol/ciphertext.ts';
import { HsmError } from '../../../../../src/keys/hsm/protocol/errors.ts';
import { hsmBackend } from '../../../../../src/server/services/kms/key-stores/cloudhsm/backend.ts';
import { markPasswordRefused } from '../../../../../src/server/services/kms/key-stores/cloudhsm/connect.ts';
import { Connections } from '../../../../../src/server/services/kms/key-stores/cloudhsm/connections.ts';
import { NotConnected } from '../../../../../src/server/services/kms/key-stores/cloudhsm/failures.ts';
import { findLogin } from '../../../../../src/server/services/kms/key-stores/cloudhsm/find-login.ts';

const store = { id: 'cks-1', clusterId: 'cluster-1' } as never;
const material = { store, keyArn: 'arn', handle: '1', name: Buffer.of() } as never;

function backendWith(call: () => Promise<unknown>) {
  const pool = {
    holders: async () => [],
    run: (work: (login: object) => unknown) => work({ connection: { call } }),
  };
  const backend = hsmBackend({ connections: { pool: () => pool }, warn: () => undefined } as never);
  return {
    create: () => backend.create(store, newKeyId()),
    random: () => backend.random(store, 1),
    encrypt: () => backend.use(material, { use: 'encrypt', plaintext: Buffer.of(1), context: Buffer.of() }),
    destroy: () => backend.destroy(material),
  };
}

test('each failure of the HSMs becomes the error that AWS gives', async () => {
  const down = new HsmError('unavailable', 'no HSM answers');
  for (const [action, error, expected] of [
    ['create', down, { code: 'CustomKeyStoreInvalidStateException' }],
    [
      'create',
      new HsmError('members-down', 'one is down'),
      { code: 'CloudHsmClusterInvalidConfigurationException' },
    ],
    ['random', down, { code: 'CustomKeyStoreInvalidStateException' }],
    ['encrypt', down, { code: 'KMSInvalidStateException', message: /no HSM answers/ }],
    ['encrypt', new NotConnected(), { code: 'KMSInvalidStateException', message: 'arn is unavailable.' }],
    ['encrypt', new HsmError('refused', 'the request is malformed'), { code: 'refused' }],
  ] as const)
    await assert.rejects(backendWith(() => Promise.reject(error))[action](), expected);
});

test('a fault of the server is not blamed on the key store', async () => {
  const fault = new Error('the database failed');
  for (const action of Object.values(backendWith(() => Promise.reject(fault))))
    await assert.rejects(action(), fault);
});

test('a new key that the HSM could export is refused', () =>
  assert.rejects(
    backendWith(async () => ({ key: { neverExtractable: false } })).create(),
    /does not match the request/,
  ));

test('an HSM whose machine is refused is not dialled', async () => {
  const clusters = { find: async () => ({ hsms: [{ refusal: 'its machine was given up' }] }) };
  const found = await findLogin(
    store,
    { clusters, credentials: { password: async () => 'secret' } } as never,
    true,
  );
  assert.deepEqual(found, {
    failure: { code: 'NETWORK_ERRORS', passing: true, message: 'its machine was given up' },
  });
});

const connected = { id: 'cks-1', state: 'CONNECTED', attempt: 'first' };

test('calls share one pool of logins, and get none if the store is disconnected while they wait', async (t) => {
  let value = connected;
  const password = t.mock.fn(async () => 'secret');
  const parts = {
    keyStores: { get: () => ({ value }) },
    credentials: { password },
    clusters: { find: async () => undefined },
  };
  const connections = new Connections(parts as never);
  t.after(() => connections.stop());
  const [first, second] = await Promise.all([connections.pool(store), connections.pool(store)]);
  assert.ok(first === second && first === connections.pool(store));
  connections.close(store);
  const opening = connections.pool(store);
  value = { ...connected, state: 'DISCONNECTING', attempt: 'second' };
  await assert.rejects(async () => opening, NotConnected);
  await assert.rejects(async () => connections.pool(store), NotConnected);
  await assert.rejects(
    first.run(async () => undefined),
    NotConnected,
  );
});

test('a refused password fails the store, unless it has been disconnected or reconnected since', async (t) => {
  for (const [change, commits] of [
    [{}, 1],
    [{ attempt: 'second' }, 0],
    [{ state: 'DISCONNECTING' }, 0],
  ] as const) {
    const commit = t.mock.fn();
    const parts = {
      keyStores: { get: () => ({ id: 'row', value: { ...connected, ...change } }) },
      events: { begin: () => ({}), commit },
      connections: { close: () => undefined },
      warn: assert.fail,
    };
    await markPasswordRefused(connected as never, new HsmError('wrong-credential', 'no'), parts as never);
    assert.equal(commit.mock.callCount(), commits);
  }
});

test('each store gets only the calls for its own key, and only that key’s ciphertexts', async () => {
  const calls: string[] = [];
  const pool = ({ id }: { id: string }) => {
    const call = async (name: string, { handle }: { handle: string }) => {
      calls.push(`${id} ${name} ${handle}`);
      return { plaintext: Buffer.of(1), sealed: Buffer.of(2) };
    };
    return { run: (work: (login: object) => unknown) => work({ connection: { call } }) };
  };
  const backend = hsmBackend({ connections: { pool } } as never);
  const keyIn = (n: number) =>
    ({ store: { id: `cks-${n}` }, handle: `key-${n}`, name: Buffer.alloc(NAME_SIZE, n) }) as never;
  const context = Buffer.of();
  const decryption = { use: 'decrypt', ciphertext: Buffer.alloc(100, 1), context, check: false } as const;
  await backend.reEncrypt(keyIn(1), decryption, keyIn(2), { use: 'encrypt', context }, {} as never);
  await assert.rejects(backend.use(keyIn(2), decryption), { code: 'InvalidCiphertextException' });
  assert.deepEqual(calls, ['cks-1 kmsDecrypt key-1', 'cks-2 kmsEncrypt key-2']);
});
