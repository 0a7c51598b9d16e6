/** External key stores against a fake proxy. Deadlines are long, so that load cannot fail a call. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { LegalOrderKeys } from '../../../src/kms/index.ts';
import type { AllowedProxy } from '../../../src/platform/service/platform.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION, startKms, type TestKms } from '../../support/kms.ts';
import { certificateFor, FakeProxy, newCredential } from '../../support/xks-proxy.ts';

const HOST = 'proxy.test';
const proxy = new FakeProxy(certificateFor(HOST));
const warnings: string[] = [];
let kms: TestKms;
let entry: AllowedProxy;
let addresses: readonly string[];
let isDrill: boolean;
let CustomKeyStoreId: string;
let KeyId: string;

function reset(): void {
  entry = {
    host: HOST,
    networks: ['127.0.0.1'],
    port: proxy.port,
    ca: proxy.certificate.cert,
    timeoutMs: 60_000,
  };
  [addresses, isDrill, proxy.fault] = [['127.0.0.1'], false, undefined];
}
before(async () => {
  await proxy.start();
  reset();
  kms = await startKms({
    network: { allowList: () => [entry], resolve: async () => addresses, isDrill: () => isDrill },
    warn: (_message, facts) => void warnings.push(JSON.stringify(facts)),
  });
  CustomKeyStoreId = await connectedStore();
  KeyId = (await kms.call('CreateKey', keyRequest('first'))).KeyMetadata.Arn;
});
beforeEach(reset);
after(async () => {
  await kms.stop();
  proxy.stop();
});

const storeRequest = (more: object = {}) => ({
  CustomKeyStoreName: randomUUID(),
  CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
  XksProxyConnectivity: 'PUBLIC_ENDPOINT',
  XksProxyUriEndpoint: `https://${HOST}`,
  XksProxyUriPath: `/${randomUUID()}/kms/xks/v1`,
  XksProxyAuthenticationCredential: proxy.credentials[0],
  ...more,
});
const keyRequest = (XksKeyId: string, store = CustomKeyStoreId) => ({
  Origin: 'EXTERNAL_KEY_STORE',
  CustomKeyStoreId: store,
  XksKeyId,
});
async function connectedStore(): Promise<string> {
  const store = await kms.call('CreateCustomKeyStore', storeRequest());
  await kms.call('ConnectCustomKeyStore', store);
  return store.CustomKeyStoreId;
}
const describe = async (id: string) =>
  (await kms.call('DescribeCustomKeyStores', { CustomKeyStoreId: id })).CustomKeyStores[0];
const codeOf = async (operation: string, input: object) => (await kms.error(operation, input)).code;
const Plaintext = Buffer.from('a secret of the tenant');
const encrypt = async (key = KeyId): Promise<Buffer> =>
  Buffer.from((await kms.call('Encrypt', { KeyId: key, Plaintext })).CiphertextBlob);
const answer =
  (change: object, status = 200): FakeProxy['fault'] =>
  (reply, response) =>
    void response.writeHead(status).end(JSON.stringify({ ...reply, ...change }));
async function assertFails(operation: string, input: object, reason: RegExp): Promise<void> {
  const { code, message } = await kms.error(operation, input);
  assert.equal(code, 'KMSInvalidStateException');
  assert.match(message, reason);
}
/** Returns the log's line about the failure of `work`. */
async function loggedFor(work: () => Promise<unknown>): Promise<string> {
  kms.clock.time += 60_000;
  warnings.length = 0;
  await work();
  return warnings.join();
}

test('a key encrypts twice, and the proxy learns who asks but no plaintext', async () => {
  const request = { KeyId, Plaintext: randomBytes(4096), EncryptionContext: { a: 'b'.repeat(8000) } };
  const { CiphertextBlob } = await kms.call('Encrypt', request, { invokedBy: 's3.amazonaws.com' });
  const { path, body } = proxy.requests.at(-1) ?? assert.fail();
  assert.match(path, /\/kms\/xks\/v1\/keys\/first\/encrypt$/);
  assert.deepEqual(body.requestMetadata, {
    awsPrincipalArn: `arn:aws:iam::${ACCOUNT}:root`,
    kmsKeyArn: KeyId,
    kmsOperation: 'Encrypt',
    kmsRequestId: body.requestMetadata.kmsRequestId,
    kmsViaService: `s3.${REGION}.amazonaws.com`,
  });
  assert.ok(JSON.stringify((await kms.events()).at(-1)).includes(body.requestMetadata.kmsRequestId));
  assert.ok(!Buffer.from(body.plaintext, 'base64').includes(request.Plaintext.subarray(0, 16)));
  const opened = await kms.call('Decrypt', { CiphertextBlob, EncryptionContext: request.EncryptionContext });
  assert.deepEqual([Buffer.from(opened.Plaintext), opened.KeyMaterialId], [request.Plaintext, undefined]);
  await assertFails('Decrypt', { CiphertextBlob }, /corrupted/);
});

test('the inner ciphertext, which the proxy sees, does not decrypt without the external key', async () => {
  const blob = await encrypt();
  const inner = Buffer.from(proxy.requests.at(-1)?.body.plaintext, 'base64');
  const CiphertextBlob = Buffer.concat([Buffer.of(1), blob.subarray(1, 72), inner]);
  assert.equal(await codeOf('Decrypt', { CiphertextBlob }), 'InvalidCiphertextException');
});

test('data keys and ReEncrypt work, and what AWS does not support is refused', async () => {
  const made = await kms.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
  const plain = (await kms.call('CreateKey')).KeyMetadata.Arn;
  let { CiphertextBlob } = made;
  for (const DestinationKeyId of [plain, KeyId, KeyId])
    ({ CiphertextBlob } = await kms.call('ReEncrypt', { CiphertextBlob, DestinationKeyId }));
  assert.deepEqual((await kms.call('Decrypt', { CiphertextBlob })).Plaintext, made.Plaintext);
  for (const [operation, input] of Object.entries({
    GenerateDataKeyPair: { KeyId, KeyPairSpec: 'ECC_NIST_P256' },
    EnableKeyRotation: { KeyId },
    RotateKeyOnDemand: { KeyId },
    GenerateRandom: { CustomKeyStoreId, NumberOfBytes: 1 },
    CreateKey: { ...keyRequest('other'), MultiRegion: true },
  }))
    assert.equal(await codeOf(operation, input), 'UnsupportedOperationException', operation);
  for (const wrong of [
    { XksKeyId: undefined },
    { XksKeyId: '..' },
    { XksKeyId: undefined, Origin: 'AWS_CLOUDHSM' },
  ])
    assert.equal(await codeOf('CreateKey', { ...keyRequest('other'), ...wrong }), 'ValidationException');
});

test('a Deny by kms:KeyOrigin stops a call before the proxy is asked', async () => {
  const rule = { Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root` }, Resource: '*' };
  const Condition = { StringEquals: { 'kms:KeyOrigin': 'EXTERNAL_KEY_STORE' } };
  const Statement = [
    { ...rule, Effect: 'Allow', Action: 'kms:*' },
    { ...rule, Effect: 'Deny', Action: 'kms:Encrypt', Condition },
  ];
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  const { KeyMetadata } = await kms.call('CreateKey', { ...keyRequest('denied'), Policy });
  const calls = proxy.requests.length;
  assert.equal(await codeOf('Encrypt', { KeyId: KeyMetadata.Arn, Plaintext }), 'AccessDeniedException');
  const foreign = await kms.error('CreateKey', keyRequest('foreign'), { account: OTHER_ACCOUNT });
  assert.deepEqual([foreign.code, proxy.requests.length], ['CustomKeyStoreNotFoundException', calls]);
});

test('a store goes through its states, and is deleted after its last key', async () => {
  const request = storeRequest();
  const store = await kms.call('CreateCustomKeyStore', request);
  const id = store.CustomKeyStoreId;
  assert.deepEqual(await kms.call('CreateCustomKeyStore', request), store);
  const changed = (more: object) => codeOf('CreateCustomKeyStore', { ...request, ...more });
  assert.equal(await changed({ CustomKeyStoreName: 'other' }), 'XksProxyUriInUseException');
  assert.equal(
    await changed({ XksProxyAuthenticationCredential: newCredential() }),
    'CustomKeyStoreNameInUseException',
  );
  assert.equal(
    await changed({ XksProxyConnectivity: 'VPC_ENDPOINT_SERVICE' }),
    'XksProxyVpcEndpointServiceNotFoundException',
  );
  assert.deepEqual((await describe(id)).XksProxyConfiguration, {
    Connectivity: 'PUBLIC_ENDPOINT',
    AccessKeyId: proxy.credentials[0]?.AccessKeyId,
    UriEndpoint: request.XksProxyUriEndpoint,
    UriPath: request.XksProxyUriPath,
  });
  assert.equal(await codeOf('CreateKey', keyRequest('k', id)), 'CustomKeyStoreInvalidStateException');
  await kms.call('ConnectCustomKeyStore', store);
  const { KeyMetadata: key } = await kms.call('CreateKey', keyRequest('k', id));
  assert.deepEqual(
    [key.Origin, key.CustomKeyStoreId, key.XksKeyConfiguration],
    ['EXTERNAL_KEY_STORE', id, { Id: 'k' }],
  );
  const moved = { ...store, XksProxyUriEndpoint: 'https://other.test' };
  assert.equal(await codeOf('UpdateCustomKeyStore', moved), 'CustomKeyStoreInvalidStateException');
  assert.equal(await codeOf('DeleteCustomKeyStore', store), 'CustomKeyStoreInvalidStateException');
  const CiphertextBlob = await encrypt(key.Arn);
  await kms.call('DisconnectCustomKeyStore', store);
  assert.equal((await kms.call('DescribeKey', { KeyId: key.Arn })).KeyMetadata.KeyState, 'Unavailable');
  await assertFails('Decrypt', { CiphertextBlob }, /unavailable/);
  await kms.call('ScheduleKeyDeletion', { KeyId: key.Arn, PendingWindowInDays: 7 });
  assert.equal(await codeOf('DeleteCustomKeyStore', store), 'CustomKeyStoreHasCMKsException');
  await kms.passDays(8);
  await kms.runJobs();
  await kms.call('DeleteCustomKeyStore', store);
  assert.equal(await codeOf('DescribeCustomKeyStores', store), 'CustomKeyStoreNotFoundException');
});

test('of two calls that claim the same external key or URI at once, one wins', async () => {
  const race = async (operation: string, inputs: readonly object[]) =>
    (
      await Promise.all(
        inputs.map((input) =>
          kms.call(operation, input).then(
            () => 'ok',
            ({ code }) => code,
          ),
        ),
      )
    ).sort();
  assert.deepEqual(await race('CreateKey', [keyRequest('raced'), keyRequest('raced')]), [
    'XksKeyAlreadyInUseException',
    'ok',
  ]);
  const same = { XksProxyUriPath: '/raced/kms/xks/v1' };
  assert.deepEqual(await race('CreateCustomKeyStore', [storeRequest(same), storeRequest(same)]), [
    'XksProxyUriInUseException',
    'ok',
  ]);
});

test('the credential is replaced while the store is connected, and is in no file', async () => {
  const [first, next] = [proxy.credentials[0], newCredential()];
  const update = { CustomKeyStoreId, XksProxyAuthenticationCredential: next };
  assert.equal(
    await codeOf('UpdateCustomKeyStore', update),
    'XksProxyIncorrectAuthenticationCredentialException',
  );
  const CiphertextBlob = await encrypt();
  proxy.credentials = [next];
  await assertFails('Decrypt', { CiphertextBlob }, /did not accept the credential/);
  await kms.call('UpdateCustomKeyStore', update);
  await kms.call('Decrypt', { CiphertextBlob });
  let stored = JSON.stringify([await kms.events(), warnings]);
  for (const name of await readdir(kms.folder))
    if (name.startsWith('lockholm.db')) stored += await readFile(join(kms.folder, name), 'latin1');
  for (const each of [first, next]) assert.ok(!stored.includes(each?.RawSecretAccessKey ?? ''));
});

test('each error of a proxy becomes the error that AWS gives', async () => {
  const store = await kms.call('CreateCustomKeyStore', storeRequest());
  const [invalid, unreachable, state] = [
    'XksProxyInvalidResponse',
    'XksProxyUriUnreachable',
    'CustomKeyStoreInvalidState',
  ];
  for (const [errorName, ofStore, ofKey, connection] of [
    ['Validation', invalid, state, 'XKS_PROXY_INVALID_RESPONSE'],
    ['InvalidState', invalid, 'XksKeyInvalidConfiguration', 'XKS_PROXY_INVALID_RESPONSE'],
    ['InvalidKeyUsage', invalid, 'XksKeyInvalidConfiguration', 'XKS_PROXY_INVALID_RESPONSE'],
    ['AuthenticationFailed', 'XksProxyIncorrectAuthenticationCredential', state, 'INVALID_CREDENTIALS'],
    ['AccessDenied', invalid, 'KMSInvalidState', 'XKS_PROXY_ACCESS_DENIED'],
    ['KeyNotFound', invalid, 'XksKeyNotFound', 'XKS_PROXY_INVALID_RESPONSE'],
    ['InvalidUriPath', 'XksProxyInvalidConfiguration', state, 'XKS_PROXY_INVALID_CONFIGURATION'],
    ['DependencyTimeout', unreachable, state, 'XKS_PROXY_TIMED_OUT'],
    ['Throttling', unreachable, state, 'XKS_PROXY_NOT_REACHABLE'],
    ['Internal', invalid, state, 'XKS_PROXY_INVALID_RESPONSE'],
  ]) {
    proxy.fault = answer({ errorName: `${errorName}Exception`, errorMessage: 'untrusted' }, 400);
    assert.equal(await codeOf('CreateCustomKeyStore', storeRequest()), `${ofStore}Exception`);
    assert.equal(await codeOf('CreateKey', keyRequest('refused')), `${ofKey}Exception`);
    await assertFails('Encrypt', { KeyId, Plaintext }, /^(?!.*untrusted)/);
    await kms.call('ConnectCustomKeyStore', store);
    const { ConnectionState, ConnectionErrorCode } = await describe(store.CustomKeyStoreId);
    assert.deepEqual([ConnectionState, ConnectionErrorCode], ['FAILED', connection]);
    assert.equal(await codeOf('ConnectCustomKeyStore', store), `${state}Exception`);
    await kms.call('DisconnectCustomKeyStore', store);
  }
  for (const unfit of [{ keySpec: 'RSA_0' }, { keyUsage: ['ENCRYPT'] }, { keyStatus: 'DISABLED' }]) {
    proxy.fault = answer(unfit);
    assert.equal(await codeOf('CreateKey', keyRequest('unfit')), 'XksKeyInvalidConfigurationException');
  }
  proxy.fault = answer({ ekmFleetDetails: [null, { healthStatus: 'UNAVAILABLE' }] });
  assert.equal(await codeOf('CreateCustomKeyStore', storeRequest()), `${unreachable}Exception`);
});

test('a proxy that closes, sends too much, redirects or lies gives an error, and the journal keeps the use', async () => {
  const CiphertextBlob = await encrypt();
  const faults: Record<string, FakeProxy['fault']> = {
    'a wrong tag': answer({ authenticationTag: randomBytes(16).toString('base64') }),
    'no integrity value': answer({ ciphertextDataIntegrityValue: undefined }),
    'bad base64': answer({ ciphertext: 7 }),
    'too much': answer({ padding: 'x'.repeat(20_000) }),
    'not JSON': (_reply, response) => void response.end('null'),
    'not HTTP': (_reply, response) => void response.socket?.end('nonsense\r\n\r\n'),
    'half a reply': (_reply, response) => void response.write('{', () => response.socket?.destroy()),
    'a redirect': (reply, response, path) =>
      void response.writeHead(307, { location: path }).end(JSON.stringify(reply)),
  };
  for (const [name, fault] of Object.entries(faults)) {
    proxy.fault = fault;
    const calls = proxy.requests.length;
    await assertFails('GenerateDataKey', { KeyId, KeySpec: 'AES_256' }, /cannot interpret/);
    assert.equal(proxy.requests.length, calls + 1, name);
    assert.equal((await kms.events()).at(-1)?.envelope.uses.length, 1, name);
  }
  const plain = await encrypt((await kms.call('CreateKey')).KeyMetadata.Arn);
  await assertFails('ReEncrypt', { CiphertextBlob: plain, DestinationKeyId: KeyId }, /cannot interpret/);
  assert.equal((await kms.events()).at(-1)?.envelope.uses.length, 2);
  // This is the valid inner layer of another ciphertext, with the same key, context and length.
  proxy.fault = answer({ plaintext: proxy.requests.at(-1)?.body.plaintext ?? assert.fail() });
  await assertFails('Decrypt', { CiphertextBlob }, /corrupted/);
  proxy.fault = (_reply, response) => void response.socket?.destroy();
  await assertFails('Decrypt', { CiphertextBlob }, /cannot communicate/);
  assert.ok(kms.kms.proxies.outcomes.recentFailure(CustomKeyStoreId));
  proxy.fault = undefined;
  await Promise.all([encrypt(), encrypt()]); // Each of two nodes has its own record of failures.
  assert.ok(!kms.kms.proxies.outcomes.recentFailure(CustomKeyStoreId));
});

test('connections are reused, and one that the proxy has closed is replaced', async () => {
  await encrypt();
  const { connections } = proxy;
  await encrypt();
  assert.equal(proxy.connections, connections);
  proxy.fault = (_reply, response) => {
    proxy.fault = undefined;
    response.socket?.destroy();
  };
  await encrypt();
});

test('a proxy or name server that is silent or slow fails at the default deadline', async () => {
  entry = { ...entry, timeoutMs: undefined };
  proxy.fault = () => undefined;
  await assertFails('Encrypt', { KeyId, Plaintext }, /did not respond in time/);
  proxy.fault = (_reply, response) => {
    const drip = setInterval(() => response.write(' '), 20);
    response.on('close', () => clearInterval(drip));
  };
  await assertFails('Encrypt', { KeyId, Plaintext }, /did not respond in time/);
  addresses = new Promise(() => undefined) as never;
  assert.match((await kms.error('CreateCustomKeyStore', storeRequest())).message, /did not respond in time/);
});

test('calls that wait for one key delay no other key of the store', async () => {
  const other = (await kms.call('CreateKey', keyRequest('quick'))).KeyMetadata.Arn;
  const held: (() => void)[] = [];
  const allHeld = Promise.withResolvers<void>();
  proxy.fault = (reply, response, path) => {
    const send = () => void response.end(JSON.stringify(reply));
    if (path.includes('/quick/')) send();
    else if (held.push(send) === 20) allHeld.resolve();
  };
  const waiting = Array.from({ length: 20 }, () => encrypt());
  await allHeld.promise;
  await encrypt(other);
  for (const send of held) send();
  await Promise.all(waiting);
});

test('a certificate that has expired, names another host or has an unknown issuer is refused', async () => {
  for (const [certificate, isTrusted, cause] of [
    [certificateFor(HOST, -1), true, /has expired/],
    [certificateFor('other.test'), true, /does not match/],
    [certificateFor(HOST), false, /self.signed/],
  ] as const) {
    const other = await new FakeProxy(certificate).start();
    entry = { ...entry, port: other.port, ca: isTrusted ? certificate.cert : undefined };
    const logged = await loggedFor(() =>
      assertFails('Encrypt', { KeyId, Plaintext }, /TLS connection/),
    ).finally(() => other.stop());
    assert.match(logged, cause);
    assert.equal(other.requests.length, 0);
  }
});

test('a private address is never dialled unless the allow-list has it for that host', async () => {
  await encrypt();
  const allowed = entry;
  const { connections } = proxy;
  // The open connection is not used any more.
  entry = { ...allowed, networks: ['10.0.0.0/8'] };
  const use = () => assertFails('Encrypt', { KeyId, Plaintext }, /cannot communicate/);
  assert.match(await loggedFor(use), /its address 127.0.0.1.* networks: \[10.0.0.0\/8, 127.0.0.1\]/);
  // Of several addresses, only the allowed one is tried.
  [entry, addresses] = [{ ...allowed, networks: ['127.0.0.2'] }, ['127.0.0.1', '127.0.0.2']];
  assert.match(await loggedFor(use), /127.0.0.2/);
  [entry, isDrill] = [allowed, true];
  await use();
  assert.equal(proxy.connections, connections);
});

test('a legal order never calls the proxy, and states what a changed program could do', async () => {
  const given = { KeyId, CiphertextBlob: (await encrypt()).toString('base64') };
  const orders = new LegalOrderKeys(kms.kms, kms.clock);
  const calls = proxy.requests.length;
  const obstacle = await orders.obstacle(ACCOUNT, KeyId, '');
  assert.equal(obstacle?.kind, 'refused');
  assert.match(obstacle.reason, /external key store.*even while the store is disconnected/);
  await assert.rejects(orders.decrypt(ACCOUNT, given), /which orders never use/);
  assert.equal(proxy.requests.length, calls);
});
