/** The console with an external key store's proxy and an identity provider, while they work, fail or hang. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { CustomKeyStoresListEntry, KeyMetadata } from '../../src/base/aws/shapes/kms.ts';
import { policyOf } from '../support/any-service.ts';
import { checkPage, goTo, startConsole } from '../support/console.ts';
import { button, field, link, openDialog, row, sees, submit } from '../support/console-forms.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { certificateFor, FakeProxy } from '../support/xks-proxy.ts';

await requirePrograms('chromium');
const folder = await temporaryFolder();
const proxy = await new FakeProxy(certificateFor('localhost')).start();
const provider = await startOidcIssuer();
after(async () => {
  proxy.stop();
  provider.stop();
  await folder.remove();
});
const allowList = join(folder.path, 'allow.yaml');
await writeFile(join(folder.path, 'ca.pem'), proxy.certificate.cert);
await writeFile(
  allowList,
  `localhost: {networks: [127.0.0.1], port: ${proxy.port}, ca: ca.pem, timeout-ms: 60000}`,
);
const issuer = `${provider.url}/honest`;
const { url, open, newPage, json, query } = await startConsole({
  args: [
    `--xks-allow-list=${allowList}`,
    `--web-identity-issuers=${issuer}`,
    `--sign-in=${issuer}`,
    '--sign-in-client=console',
  ],
});

const kms = <Output>(name: string, input: object = {}) => json<Output>('kms', `TrentService.${name}`, input);
const stores = async () =>
  (await kms<{ CustomKeyStores: CustomKeyStoresListEntry[] }>('DescribeCustomKeyStores')).CustomKeyStores;
const createStore = (CustomKeyStoreName: string) =>
  kms<{ CustomKeyStoreId: string }>('CreateCustomKeyStore', {
    CustomKeyStoreName,
    CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
    XksProxyConnectivity: 'PUBLIC_ENDPOINT',
    XksProxyUriEndpoint: 'https://localhost',
    XksProxyUriPath: `/${CustomKeyStoreName}/kms/xks/v1`,
    XksProxyAuthenticationCredential: proxy.credentials[0],
  });
const failProxy = (): void => {
  proxy.fault = (_reply, response) => response.writeHead(503).end();
};

test('an external key store is connected, gets a key, shows a failing proxy, and is disconnected', async (t) => {
  const { CustomKeyStoreId } = await createStore('vault');
  const state = async () => (await stores())[0]?.ConnectionState;
  const encrypt = () => kms('Encrypt', { KeyId: 'alias/outside', Plaintext: 'dGV4dA==' });
  const page = await open(t, '/keys/stores');
  await sees(row(page, 'https://localhost'), 'key store disconnected');
  await link(page, 'vault').click();
  await sees(page, 'https://localhost/vault/kms/xks/v1');

  failProxy();
  await submit(await openDialog(page, 'Connect'), 'Connect');
  await sees(page, 'Unusable: connection failed');
  assert.equal(await state(), 'FAILED');
  assert.equal(await button(page, 'Create key').count(), 0);
  await checkPage(page, 'external-store-failed');
  proxy.fault = undefined;
  await submit(await openDialog(page, 'Disconnect'), 'Disconnect');
  await submit(await openDialog(page, 'Connect'), 'Connect');
  const dialog = await openDialog(page, 'Create key');
  assert.equal(await state(), 'CONNECTED');

  await field(dialog, 'External key ID').fill('key-1');
  const other = await kms<{ KeyMetadata: KeyMetadata }>('CreateKey', {});
  await kms('CreateAlias', { AliasName: 'alias/taken', TargetKeyId: other.KeyMetadata.KeyId });
  await field(dialog, 'Alias (optional)').fill('taken');
  await button(dialog, 'Create key').click();
  await sees(dialog.locator('[id$="-error"]'), 'This alias exists already.');
  await checkPage(page, 'external-key');
  await field(dialog, 'Alias (optional)').fill('outside');
  await submit(dialog, 'Create key');
  const { KeyMetadata: key } = await kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', {
    KeyId: 'alias/outside',
  });
  assert.deepEqual([key.CustomKeyStoreId, key.XksKeyConfiguration], [CustomKeyStoreId, { Id: 'key-1' }]);
  await encrypt();

  failProxy();
  await assert.rejects(encrypt(), /KMSInvalidStateException/);
  await goTo(page, '/keys');
  await button(page, 'Refresh keys').click();
  await sees(row(page, 'External key store: vault'), 'Unusable: proxy failing');
  await link(page, 'outside').click();
  await sees(page, 'key-1');
  assert.equal(await page.getByRole('tab', { name: 'Rotation' }).count(), 0);
  await link(page, CustomKeyStoreId).click();
  await sees(page, 'The latest use of one of the store’s keys failed.');
  proxy.fault = undefined;
  await encrypt();
  await button(page, 'Check again').click();
  await sees(page, 'for as long as your proxy allows it');
  assert.ok(await button(page, 'Delete').isDisabled());
  await checkPage(page, 'external-store');

  proxy.fault = (_reply, response) => response.writeHead(400).end('{"errorName":"InvalidStateException"}');
  await assert.rejects(encrypt(), /The external key is not enabled/);
  await goTo(page, '/keys');
  await button(page, 'Refresh keys').click();
  await sees(row(page, 'outside'), 'Unusable: refused by the proxy');
  await link(page, 'outside').click();
  await sees(page, 'The external key is not enabled.');
  await checkPage(page, 'external-key-disabled');
  proxy.fault = undefined;
  await encrypt();
  await button(page, 'Check again').click();
  await page.getByText('The external key is not enabled.').waitFor({ state: 'detached' });
  await link(page, CustomKeyStoreId).click();

  await submit(await openDialog(page, 'Disconnect'), 'Disconnect');
  await sees(page, 'Unusable: key store disconnected');
  await assert.rejects(encrypt(), /KMSInvalidState|KeyUnavailable/);
  await page.getByRole('button', { name: 'Delete', exact: true, disabled: true }).focus();
  await sees(page, 'The store has keys.');
  await assert.rejects(kms('DeleteCustomKeyStore', { CustomKeyStoreId }), /HasCMKs/);
});

test('an unused external key store is deleted', async (t) => {
  const { CustomKeyStoreId } = await createStore('spare');
  const page = await open(t, `/keys/stores/${CustomKeyStoreId}`);
  await submit(await openDialog(page, 'Delete'), 'Delete');
  assert.ok((await stores()).every((store) => store.CustomKeyStoreId !== CustomKeyStoreId));
});

test('an identity provider that fails or hangs is named, and the next attempt signs in', async (t) => {
  const name = issuer.replace('http://', '');
  await query('iam', 'CreateOpenIDConnectProvider', {
    Url: `https://${name}`,
    'ClientIDList.member.1': 'console',
  });
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Principal: { Federated: `arn:aws:iam::000000000000:oidc-provider/${name}` },
    Action: 'sts:AssumeRoleWithWebIdentity',
    Condition: { StringEquals: { [`${name}:sub`]: 'job:main' } },
  });
  await query('iam', 'CreateRole', { RoleName: 'staff', AssumeRolePolicyDocument });
  provider.signInClaims = { email: 'ann@example.com', email_verified: true };
  const people = async () =>
    (await json<{ People: { Name: string }[] }>('lockholm', 'Lockholm.ListPeople')).People;
  const page = await newPage(t, [provider.url]);
  await page.goto(url);
  const start = page.getByRole('button', { name: 'Continue with' });

  const failures: readonly (readonly [string, NonNullable<(typeof provider.faults)[string]>, RegExp])[] = [
    [
      'openid-configuration',
      (response) => response.writeHead(503).end('<html>Down</html>'),
      /failed at .*\(status 503\)/,
    ],
    ['openid-configuration', (response) => response.end('<html>Welcome</html>'), /failed at .*\(not JSON\)/],
    ['openid-configuration', (response) => response.destroy(), /could not be reached/],
    [
      'token',
      (response) => response.writeHead(400).end('{"error":"invalid_client"}'),
      /failed at .*\(invalid_client\)/,
    ],
    ['token', () => undefined, /did not answer within 10 seconds/],
  ];
  for (const [endpoint, fault, message] of failures) {
    provider.faults = { [endpoint]: fault };
    await start.click();
    await sees(page.getByRole('alert'), message);
  }
  await checkPage(page, 'provider-hangs');

  // The provider's own page hangs, and the user closes its window.
  const reached = Promise.withResolvers();
  provider.faults = { authorize: reached.resolve };
  const [popup] = await Promise.all([page.waitForEvent('popup'), start.click(), reached.promise]);
  await popup.close();
  assert.deepEqual(await people(), []);

  provider.faults = {};
  await start.click();
  await page.getByRole('button', { name: 'ann@example.com' }).first().waitFor();
  assert.deepEqual(
    (await people()).map(({ Name }) => Name),
    ['ann@example.com'],
  );
});
