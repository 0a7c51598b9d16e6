/** The changes that an external key store refuses, and the replies of its proxy that KMS does not accept. */
import assert from 'node:assert/strict';
import { after, afterEach, test } from 'node:test';
import { startKms } from '../../support/kms.ts';
import { certificateFor, FakeProxy } from '../../support/xks-proxy.ts';

const host = 'proxy.test';
const proxy = await new FakeProxy(certificateFor(host)).start();
const entry = {
  host,
  networks: ['127.0.0.1'],
  port: proxy.port,
  ca: proxy.certificate.cert,
  timeoutMs: 60_000,
};
let allowList = [entry];
const kms = await startKms({
  network: { allowList: () => allowList, resolve: async () => entry.networks, isDrill: () => false },
});
afterEach(() => {
  proxy.fault = undefined;
  allowList = [entry];
});
after(async () => {
  await kms.stop();
  proxy.stop();
});

const storeNamed = (name: string) => ({
  CustomKeyStoreName: name,
  CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
  XksProxyConnectivity: 'PUBLIC_ENDPOINT',
  XksProxyUriEndpoint: `https://${host}`,
  XksProxyUriPath: `/${name}/kms/xks/v1`,
  XksProxyAuthenticationCredential: proxy.credentials[0],
});
const refuses = (code: string, operation: string, input: object, message = /^/) =>
  assert.rejects(kms.call(operation, input), { code: `${code}Exception`, message });
function changeReplies(change: object): void {
  proxy.fault = (reply, response) => void response.end(JSON.stringify({ ...reply, ...change }));
}

const store = await kms.call('CreateCustomKeyStore', storeNamed('first'));
const other = await kms.call('CreateCustomKeyStore', storeNamed('other'));
await kms.call('ConnectCustomKeyStore', store);

test('no call connects to an unlisted host, and a store recovers when its host is listed again', async () => {
  const key = { ...store, Origin: 'EXTERNAL_KEY_STORE', XksKeyId: 'listed' };
  const KeyId = (await kms.call('CreateKey', key)).KeyMetadata.Arn;
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('text') });
  const before = [proxy.connections, proxy.requests.length];
  const advice = /Ask the server's operator to add the host .* xks-allow-list/;
  const UNREACHABLE = 'XksProxyUriUnreachable';
  for (const unlisted of ['unlisted.test', '127.0.0.1', '192.0.2.1', `${host}.`, `a.${host}`]) {
    const endpoint = { XksProxyUriEndpoint: `https://${unlisted}` };
    await refuses(UNREACHABLE, 'CreateCustomKeyStore', { ...storeNamed('new'), ...endpoint }, advice);
    await refuses(UNREACHABLE, 'UpdateCustomKeyStore', { ...other, ...endpoint }, advice);
  }
  allowList = [];
  await refuses(UNREACHABLE, 'UpdateCustomKeyStore', { ...store, XksProxyUriPath: '/a/kms/xks/v1' }, advice);
  await refuses('CustomKeyStoreInvalidState', 'ConnectCustomKeyStore', other, advice);
  await refuses('CustomKeyStoreInvalidState', 'CreateKey', { ...key, XksKeyId: 'unlisted' }, advice);
  // This call would reuse the open connection of Encrypt.
  await refuses('KMSInvalidState', 'Decrypt', { CiphertextBlob }, advice);
  assert.deepEqual([proxy.connections, proxy.requests.length], before);
  allowList = [entry];
  await kms.call('Decrypt', { CiphertextBlob });
});

test('creating and updating a store have the same rules', async () => {
  for (const [code, change] of [
    ['Validation', { KeyStorePassword: 'password' }],
    ['Validation', { XksProxyVpcEndpointServiceOwner: '111122223333' }],
    ['XksProxyVpcEndpointServiceNotFound', { XksProxyConnectivity: 'VPC_ENDPOINT_SERVICE' }],
    ['XksProxyUriInUse', { XksProxyUriPath: '/other/kms/xks/v1' }],
  ] as const) {
    await refuses(code, 'CreateCustomKeyStore', { ...storeNamed('new'), ...change });
    await refuses(code, 'UpdateCustomKeyStore', { ...store, NewCustomKeyStoreName: 'new', ...change });
  }
  await refuses('CustomKeyStoreNameInUse', 'CreateCustomKeyStore', storeNamed('first'));
  await refuses('CustomKeyStoreNameInUse', 'UpdateCustomKeyStore', {
    ...store,
    NewCustomKeyStoreName: 'other',
  });
  await refuses('Validation', 'CreateCustomKeyStore', {
    ...storeNamed('new'),
    XksProxyConnectivity: undefined,
  });
  await refuses('Validation', 'UpdateCustomKeyStore', store);
});

test('a connected store stays connected, and a failed one must be disconnected first', async () => {
  changeReplies({ ekmFleetDetails: [] });
  await refuses('XksProxyInvalidResponse', 'CreateCustomKeyStore', storeNamed('new'));
  await refuses('CustomKeyStoreInvalidState', 'DisconnectCustomKeyStore', other);
  for (const each of [store, store, other]) await kms.call('ConnectCustomKeyStore', each);
  await refuses('CustomKeyStoreInvalidState', 'ConnectCustomKeyStore', other, /state FAILED/);
  await refuses('CustomKeyStoreInvalidState', 'DeleteCustomKeyStore', store, /state CONNECTED/);
});

test('malformed metadata, plaintexts and ciphertexts are refused', async () => {
  const key = { ...store, Origin: 'EXTERNAL_KEY_STORE', XksKeyId: 'a' };
  const { KeyId } = (await kms.call('CreateKey', key)).KeyMetadata;
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: Buffer.of(1) });
  await refuses('InvalidCiphertext', 'Decrypt', { CiphertextBlob: CiphertextBlob.subarray(0, -1) });
  changeReplies({ keyUsage: 'ENCRYPT DECRYPT', plaintext: 'AAAA' });
  await refuses('CustomKeyStoreInvalidState', 'CreateKey', { ...key, XksKeyId: 'b' }, /cannot interpret/);
  await refuses('KMSInvalidState', 'Decrypt', { CiphertextBlob }, /cannot interpret/);
});

test('external stores count towards the limit of ten', async () => {
  for (let n = 2; n < 10; n++) await kms.call('CreateCustomKeyStore', storeNamed(`store${n}`));
  await refuses('LimitExceeded', 'CreateCustomKeyStore', storeNamed('new'));
});
