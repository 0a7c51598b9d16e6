/** Both sides of an external key store on two nodes: the server calls the proxy of its own second node. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { lockholm } from '../support/command-line.ts';
import { freeAddress } from '../support/free-address.ts';
import { startNodes } from '../support/nodes.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { certificateFor } from '../support/xks-proxy.ts';

await requirePrograms('postgres');

test('what one node changes holds at once for the proxy and the key store on another', async () => {
  await using closing = new AsyncDisposableStack();
  const folder = closing.adopt(await temporaryFolder(), ({ remove }) => remove()).path;
  const path = (name: string): string => join(folder, name);
  const postgres = closing.adopt(await startPostgres(), (each) => each.destroy());
  const { cert, key } = certificateFor('localhost');
  const address = await freeAddress();
  await writeFile(path('cert.pem'), cert);
  await writeFile(path('key.pem'), key, { mode: 0o600 });
  await writeFile(
    path('allow.yaml'),
    `localhost: {networks: [127.0.0.1], port: ${address.split(':')[1]}, ca: cert.pem, timeout-ms: 60000}`,
  );
  const args = [`--xks-allow-list=${path('allow.yaml')}`];
  const url = await postgres.createDatabase();
  const cluster = closing.adopt(await startNodes(url, 1, { args }), ({ stop }) => stop());
  await cluster.add({
    args: [
      `--xks-listen=${address}`,
      `--xks-tls-cert=${path('cert.pem')}`,
      `--xks-tls-key=${path('key.pem')}`,
    ],
  });
  const { credentials, nodes } = cluster;
  const [first, second] = nodes.map(
    ({ endpoint }) => new KMS({ endpoint, region: 'us-east-1', credentials, maxAttempts: 1 }),
  ) as [KMS, KMS];
  const env = {
    HOME: folder,
    AWS_ENDPOINT_URL: nodes[0]?.endpoint ?? '',
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  };
  const xks = (...words: readonly string[]) => lockholm(['xks', ...words], { cwd: folder, env });
  const created = await xks('create', 'own', '--json');
  assert.equal(created.code, 0, created.stderr);
  const outer = { KeyId: JSON.parse(created.stdout).Proxy.Keys[0].KeyArn };
  const file = JSON.parse(await readFile(path('own.xks.json'), 'utf8'));
  const { CustomKeyStoreId } = await first.createCustomKeyStore({
    ...file,
    CustomKeyStoreName: 'own',
    CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
    XksProxyConnectivity: 'PUBLIC_ENDPOINT',
    XksProxyUriEndpoint: 'https://localhost',
  });
  await first.connectCustomKeyStore({ CustomKeyStoreId });
  const made = await second.createKey({ Origin: 'EXTERNAL_KEY_STORE', CustomKeyStoreId, XksKeyId: 'own' });
  const KeyId = made.KeyMetadata?.Arn ?? '';
  const { CiphertextBlob } = await first.encrypt({ KeyId, Plaintext: Buffer.from('text') });
  const decrypt = () => second.decrypt({ CiphertextBlob });

  for (let i = 0; i < 5; i++) {
    await first.disableKey(outer);
    await assert.rejects(decrypt(), /The external key is not enabled/);
    await first.enableKey(outer);
    await decrypt();
    await first.disconnectCustomKeyStore({ CustomKeyStoreId });
    await assert.rejects(decrypt(), { name: 'KMSInvalidStateException' });
    await first.connectCustomKeyStore({ CustomKeyStoreId });
    await decrypt();
  }
  // A reload on one node removes the host for all, and `serve --check` reads the list that the nodes share.
  const data = nodes[0]?.data ?? '';
  const check = (...more: readonly string[]) =>
    lockholm(['serve', '--check', '--data', data, '--store', url, '--seal', cluster.seal, ...args, ...more]);
  const list = await readFile(path('allow.yaml'));
  await writeFile(path('allow.yaml'), '');
  assert.match((await check()).stderr, /\(own, .*reload: localhost: \{\}/);
  await lockholm(['admin', 'reload', '--data', data]);
  await assert.rejects(decrypt(), /xks-allow-list/);
  await writeFile(path('allow.yaml'), list);
  assert.match((await check()).stderr, /the nodes use an older list/);
  await lockholm(['admin', 'reload', '--data', data]);
  assert.equal((await check()).code, 0);
  // The nodes share the hosts of issuers' keys too, so a restart with another list would not apply it.
  const issuer = `http://${await freeAddress()}`;
  const document = JSON.stringify({ issuer, jwks_uri: 'https://keys.test' });
  const provider = closing.use(createServer((_, reply) => reply.end(document)));
  await once(provider.listen(Number(new URL(issuer).port), '127.0.0.1'), 'listening');
  const { stderr } = await check(`--web-identity-issuers=${issuer}`, '--issuer-key-hosts=keys.test');
  assert.match(stderr, /keys\.test.*the nodes use an older list/);
  await decrypt();
  // No proxy exposes a key that needs a proxy, so calls cannot form a cycle.
  assert.match(
    (await xks('add-key', 'own', 'cycle', '--key', KeyId)).stderr,
    /whose material is in this server/,
  );
  assert.equal((await xks('revoke', 'own', file.XksProxyAuthenticationCredential.AccessKeyId)).code, 0);
  await assert.rejects(decrypt(), /did not accept the credential/);
});
