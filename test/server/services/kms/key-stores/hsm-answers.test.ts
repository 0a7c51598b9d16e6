/** What callers of KMS see for each wrong answer of an HSM. The HSM is a stand-in. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newKeyId } from '../../../../../src/base/ids.ts';
import { HsmError } from '../../../../../src/keys/hsm/protocol/errors.ts';
import { hsmBackend } from '../../../../../src/server/services/kms/key-stores/cloudhsm/backend.ts';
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
