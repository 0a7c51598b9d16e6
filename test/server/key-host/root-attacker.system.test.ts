/**
 * The promise of a key host: root on the API machine can use keys until it is cut off, and cannot take them.
 * The attacker has the server's files, the memory of its processes and the pre-shared key. As a control, the
 * same search finds every secret on a default server.
 */

import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { encodeBinding, tokenKinds } from '../../../src/keys/engine/protocol/binding.ts';
import { EngineClient } from '../../../src/keys/engine/protocol/client.ts';
import { KEY_HOST, readPresharedKey } from '../../../src/keys/hosts/preshared-key.ts';
import { KeyHostClient } from '../../../src/server/key-host/client.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { twoOfThree } from '../../seal-rotation/commands.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { startKeyHost } from '../../support/key-host.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { unseen } from '../../system/chaos/processes.ts';
import { filesIn, findSecrets, knownSecrets, memoryOf, readDatabase } from './root-attacker.ts';

await fileNeedsOneServer('it reads the files and the memory of one server');

const Message = 'c2lnbmVk';
const signing = (SigningAlgorithm: string) => ['SIGN_VERIFY', 'Sign', { Message, SigningAlgorithm }] as const;
/** For each key spec: its usage, and a call that uses the key. */
const kinds = {
  SYMMETRIC_DEFAULT: ['ENCRYPT_DECRYPT', 'Encrypt', { Plaintext: Message }],
  HMAC_256: ['GENERATE_VERIFY_MAC', 'GenerateMac', { Message, MacAlgorithm: 'HMAC_SHA_256' }],
  RSA_2048: signing('RSASSA_PSS_SHA_256'),
  ECC_NIST_P256: signing('ECDSA_SHA_256'),
  ECC_NIST_EDWARDS25519: signing('ED25519_SHA_512'),
  ML_DSA_44: signing('ML_DSA_SHAKE_256'),
} as const;
const ALL_SECRETS = [...Object.keys(kinds), 'S3 root', 'domain key', 'root key'].sort();

async function createAndUseKeys(server: TestServer): Promise<void> {
  const kms = async (name: string, input: object) =>
    JSON.parse(succeeded(await anyCaller(server)(`kms:${name}`, input)));
  for (const [KeySpec, [KeyUsage, use, input]] of Object.entries(kinds)) {
    const { KeyId } = (await kms('CreateKey', { KeySpec, KeyUsage })).KeyMetadata;
    await kms(use, { KeyId, ...input });
  }
  succeeded(await s3Caller(server)('PUT', '/files'));
  succeeded(await s3Caller(server)('PUT', '/files/one', { body: 'kept' }));
}

function* machineOf(server: TestServer): Generator<Buffer> {
  yield* filesIn(server.data);
  yield* memoryOf(server.pid);
}

test('on a default server, root finds every secret', { skip: unseen }, async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  await createAndUseKeys(server);
  const secrets = await knownSecrets(join(server.data, 'seal'), server.data);
  assert.deepEqual(findSecrets(secrets, machineOf(server)), ALL_SECRETS);
});

test('with a key host, root finds no secret, and signs only until it is cut off', {
  skip: unseen,
}, async (t) => {
  await using closing = new AsyncDisposableStack();
  const host = closing.adopt(await startKeyHost(), async (open) => void (await open.stop()));
  const server = closing.adopt(await startServer({ args: host.serverArgs }), async (open) => {
    await open.kill();
    await open.stop();
  });
  await createAndUseKeys(server);
  const secrets = await knownSecrets(join(host.data, 'seal'), server.data);
  assert.deepEqual([...secrets.keys()].sort(), ALL_SECRETS);

  const psk = await readPresharedKey(host.keyCopy, KEY_HOST);
  const address = { host: '127.0.0.1', port: Number(host.address.split(':')[1]) };
  const keys = new KeyHostClient({
    address,
    data: server.data,
    readKey: async () => psk,
    role: () => 'server',
  });
  closing.defer(() => keys.close());
  await keys.connected();
  /** Every byte that the attacker's engines send. */
  const answers: Buffer[] = [];
  const engine = new EngineClient({ onPairLost: (lane) => engines.requestPair(lane), deadlineMs: 120_000 });
  closing.defer(() => engine.close());
  const engines = keys.startEngines({
    onPair(lane, socket) {
      socket.on('data', (chunk: Buffer) => answers.push(Buffer.from(chunk)));
      engine.attach(lane, socket);
    },
    onFatal: assert.fail,
    log: () => undefined,
  });
  closing.defer(() => engines.stop());
  const { blob, tokens } = await readDatabase(server.data);
  const signer = tokens.find(({ name }) => name === 'ECC_NIST_P256') ?? assert.fail();
  const forgery = { ...signer, algorithm: 'ECDSA_SHA_256', type: 'RAW', message: Buffer.from('forged') };

  await t.test('it can use the keys', async () => {
    await engine.call('loadDomain', { blob });
    const key = Buffer.from((await engine.call('publicKey', signer)).publicKey);
    const { signature } = await engine.call('sign', forgery);
    assert.ok(
      verify('sha256', forgery.message, createPublicKey({ key, format: 'der', type: 'spki' }), signature),
    );
  });

  await t.test('it cannot make itself a custodian, or have a token opened as another kind', async () => {
    await assert.rejects(
      keys.call({ call: 'prepare', change: 'add', slot: twoOfThree }),
      /No command has permitted/,
    );
    for (const { facts, token } of tokens)
      for (const kind of tokenKinds) {
        const binding = encodeBinding({ ...facts, kind });
        await assert.rejects(engine.call('openStoreCredential', { binding, token }), { name: 'EngineError' });
      }
  });

  await t.test('no file, memory or answer has a secret', async () => {
    await engine.call('rewrapTokens', { tokens });
    await engine.call('rotateDomainKey', { minimumEpoch: 0 });
    await engine.call('describeDomain', {});
    answers.push(Buffer.from(JSON.stringify(await keys.call({ call: 'backup-key' }))));
    answers.push(await keys.hostSecret('cluster-a'));
    assert.deepEqual(findSecrets(secrets, [Buffer.concat(answers)]), []);
    // The search must find the one secret that this machine has.
    const searched = new Map([...secrets, ['pre-shared key', psk]]);
    assert.deepEqual(findSecrets(searched, machineOf(server)), ['pre-shared key']);
  });

  await t.test('after the revocation, neither it nor the server can sign', async () => {
    await engine.call('loadDomain', { blob });
    await engine.call('sign', forgery);
    // A mistake in the configuration file does not prevent the revocation.
    const config = `${host.data}.yaml`;
    writeFileSync(config, 'lisen: 1\n');
    assert.equal(
      (await lockholm(['machine', 'revoke-access', '--data', host.data, '--config', config])).code,
      0,
    );
    const refused = assert.rejects(engine.call('sign', forgery), { code: 'unavailable' });
    const request = { KeyId: signer.facts.keyId, Message, SigningAlgorithm: 'ECDSA_SHA_256' };
    assert.ok((await anyCaller(server)('kms:Sign', request)).status >= 500);
    await waitFor('the obstacle of another pre-shared key', () =>
      /has another pre-shared key/.test(keys.obstacle?.message ?? ''),
    );
    engine.close();
    await refused;
  });
});
