/** The expiry of a cluster's certificate is an outage that its administrator ends with one command. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { InitializeClusterCommand } from '@aws-sdk/client-cloudhsm-v2';
import * as kms from '@aws-sdk/client-kms';
import { ADMIN, HsmUser } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import { makeCustomerCa } from '../support/customer-ca.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { clientEnvironment, readCredentials } from '../system/clients/environment.ts';

await fileNeedsOneServer('restarts the server, to lock its HSMs');
const KMS_USER = { user: 'kmsuser', password: 'kmsuser-password' };
let folder: string;
let server: TestServer;
let user: HsmUser;
let cluster: string;
let csr: string;
let hsms: readonly string[];
let clusterKey: string;
let store: string;
let blob: Uint8Array | undefined;
let expiredBackup: string | undefined;

const file = (name: string, content: string): string => {
  writeFileSync(join(folder, name), content, { mode: 0o600 });
  return join(folder, name);
};
const hsm = (args: readonly string[], home = 'tenant') =>
  lockholm(['hsm', ...args, '--data', server.data], {
    cwd: folder,
    env: { XDG_STATE_HOME: join(folder, home), LOCKHOLM_HSM_PASSWORD: ADMIN.password },
  });
async function succeeds(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await hsm(args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}
async function withKms<T>(work: (client: kms.KMSClient) => Promise<T>): Promise<T> {
  const credentials = readCredentials(server.credentialsFile);
  const client = new kms.KMSClient({ endpoint: server.endpoint, region: 'us-east-1', credentials });
  return work(client).finally(() => client.destroy());
}
const shownStore = () =>
  withKms(
    async (client) => (await client.send(new kms.DescribeCustomKeyStoresCommand({}))).CustomKeyStores?.[0],
  );
const decrypt = () => withKms((client) => client.send(new kms.DecryptCommand({ CiphertextBlob: blob })));
const decrypts = () => waitForSuccess('Decrypt', () => decrypt());
const status = async () => (await lockholm(['status', '--details', '--data', server.data])).stdout;
async function listStores(): Promise<string> {
  const { code, stdout, stderr } = await lockholm(['key-store', 'list'], { env: clientEnvironment(server) });
  assert.equal(code, 0, stderr);
  return stdout;
}

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-renewal-'));
  server = await startServer({ data: join(folder, 'data') });
  user = new HsmUser(server);
  const made = await user.withCsr();
  ({ id: cluster, csr } = made);
  const certificates = { SignedCert: user.ca.sign(csr), TrustAnchor: user.ca.certificate };
  await user.client.send(new InitializeClusterCommand({ ClusterId: cluster, ...certificates }));
  await user.reaches(cluster, ({ State }) => State === 'INITIALIZED');
  ({ unlockCode: user.unlockCode, clusterKey } = await (await user.connect(cluster, made.hsm)).call(
    'activate',
    ADMIN,
  ));
  await user.reaches(cluster, ({ State }) => State === 'ACTIVE');
  hsms = [made.hsm, await user.join(cluster, made.hsm)];
  await (await user.login(cluster, made.hsm)).call('createUser', { ...KMS_USER, role: 1 });
  await withKms(async (client) => {
    const request = {
      CustomKeyStoreName: 'store',
      CloudHsmClusterId: cluster,
      TrustAnchorCertificate: user.ca.certificate,
      KeyStorePassword: KMS_USER.password,
    };
    store = (await client.send(new kms.CreateCustomKeyStoreCommand(request))).CustomKeyStoreId ?? '';
    await client.send(new kms.ConnectCustomKeyStoreCommand({ CustomKeyStoreId: store }));
    await waitFor('the store', async () => (await shownStore())?.ConnectionState === 'CONNECTED');
    const key = await client.send(
      new kms.CreateKeyCommand({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store }),
    );
    const input = { KeyId: key.KeyMetadata?.KeyId, Plaintext: Buffer.from('kept') };
    blob = (await client.send(new kms.EncryptCommand(input))).CiphertextBlob;
  });
  file('ca.crt', user.ca.certificate);
  file('code.txt', user.unlockCode);
});
after(async () => {
  user.close();
  await server.stop();
  await rm(folder, { recursive: true });
});

test('an HSM takes a certificate only from an administrator, and only for its own key', async () => {
  const [first = ''] = hsms;
  const operator = makeCustomerCa();
  const own = { certificate: operator.sign(csr), trustAnchor: operator.certificate };
  await assert.rejects((await user.connect(cluster, first)).call('renewCertificate', own), {
    code: 'not-allowed',
  });
  const admin = await user.login(cluster, first);
  const alice = { user: 'alice', password: 'alice-password' };
  await admin.call('createUser', { ...alice, role: 1 });
  await assert.rejects((await user.login(cluster, first, alice)).call('renewCertificate', own), {
    code: 'not-allowed',
  });
  const { certificate: trustAnchor } = user.ca;
  for (const [certificate, message] of [
    [own.certificate, /did not sign/],
    [trustAnchor, /key and the subject/],
    [user.ca.sign(csr, undefined, -1000), /has expired/],
    ['text', /cannot be read/],
  ] as const)
    await assert.rejects(admin.call('renewCertificate', { certificate, trustAnchor }), {
      code: 'refused',
      message,
    });
});

test('status, hsm info and key-store list show the date of the certificate long before it expires', async () => {
  const { Certificates } = await user.reaches(cluster, ({ State }) => State === 'ACTIVE');
  const dates = [Certificates?.ClusterCertificate ?? '', user.ca.certificate].map((pem) =>
    Date.parse(new X509Certificate(pem).validTo),
  );
  const date = new Date(Math.min(...dates)).toISOString();
  assert.ok((await status()).includes(`certificate until ${date}`));
  assert.match(await listStores(), new RegExp(`CONNECTED +${date} +-$`, 'm'));
  const info = () => succeeds('info', '--cluster-id', cluster, '--trust-anchor', 'ca.crt');
  assert.match(await info(), new RegExp(`^expires +${date}$`, 'm'));

  const certificate = user.ca.sign(csr, undefined, 86_400_000);
  const admin = await user.login(cluster, hsms[0] ?? '');
  await admin.call('renewCertificate', { certificate, trustAnchor: user.ca.certificate });
  await user.reaches(cluster, (shown) => shown.Certificates?.ClusterCertificate === certificate);
  for (const shown of [await info(), await listStores()])
    assert.match(shown, /expires within 90 days: lockholm hsm certificate renew --cluster-id cluster-/);
});

test('while the certificate is expired, every state says so', async () => {
  const [first = ''] = hsms;
  await succeeds('user', 'list', '--cluster-id', cluster, '--trust-anchor', 'ca.crt');
  const admin = await user.login(cluster, first);
  const certificate = user.ca.sign(csr, undefined, 8000);
  await admin.call('renewCertificate', { certificate, trustAnchor: user.ca.certificate });
  const shown = await user.reaches(cluster, ({ State }) => State === 'DEGRADED');
  assert.equal(shown.Certificates?.ClusterCertificate, certificate);
  for (const { State, StateMessage = '' } of shown.Hsms ?? [])
    assert.match(`${State} ${StateMessage}`, /^DEGRADED .* expired at .* lockholm hsm certificate renew$/);
  assert.equal((await shownStore())?.ConnectionState, 'FAILED');
  assert.match(await listStores(), /FAILED .* has expired: lockholm hsm certificate renew/);
  await waitFor('the refusal', () =>
    decrypt().then(
      () => false,
      ({ message }: Error) => /certificate renew/.test(message),
    ),
  );
  await waitFor('the problem', async () => /or of its CA, has expired/.test(await status()));
  assert.doesNotMatch(await status(), /within 90 days/);
  assert.match((await hsm(['user', 'list'])).stderr, /no key is lost.*certificate renew/);
  // The activation, the second HSM and both renewals have each made one.
  const backups = await user.readyBackups(cluster, 4);
  expiredBackup = backups.toSorted((a, b) => Number(b.CreateTimestamp) - Number(a.CreateTimestamp))[0]
    ?.BackupId;
});

test('after the expiry and a restart, the tenant unlocks and renews, but only under a pinned key', async () => {
  user.close();
  await server.stop();
  server = await startServer({ data: server.data });
  user = Object.assign(new HsmUser(server, user.ca), { unlockCode: user.unlockCode });
  for (const id of hsms) await user.hsmReaches(cluster, id, 'DEGRADED', /Locked/);
  assert.match(await listStores(), /2 of 2 HSMs locked: lockholm key-store unlock .* has expired/);
  const named = ['--cluster-id', cluster, '--trust-anchor', 'ca.crt'];
  const unlock = ['unlock', '--unlock-code-file', 'code.txt'];
  assert.match((await hsm([...unlock, ...named], 'stranger')).stderr, /not pinned here\. Nothing was sent/);
  const { stdout, stderr } = await hsm(['info', ...named], 'stranger');
  assert.ok((stdout + stderr).includes(clusterKey), stdout + stderr);
  await succeeds(...unlock);
  for (const id of hsms) await user.hsmReaches(cluster, id, 'DEGRADED', /expired/);
  const renew = ['certificate', 'renew', '--signed-cert', file('new.crt', user.ca.sign(csr))];
  assert.match((await hsm([...renew, ...named], 'stranger')).stderr, /not pinned here\. Nothing was sent/);
  await waitFor(
    'the members',
    async () => (await hsm([...renew, ...named, '--cluster-key', clusterKey], 'stranger')).code === 0,
  );
  await user.reaches(cluster, ({ Hsms = [] }) => Hsms.every(({ State }) => State === 'ACTIVE'));
  assert.equal((await shownStore())?.ConnectionState, 'CONNECTED');
  assert.equal(Buffer.from((await decrypts()).Plaintext ?? []).toString(), 'kept');
});

test('a new CA replaces the former one for every HSM, the profile and the key store', async () => {
  await succeeds('certificate', 'renew', '--create-ca', 'next-ca.crt');
  const next = readFileSync(join(folder, 'next-ca.crt'), 'utf8');
  await waitFor('the new CA', async () => (await shownStore())?.TrustAnchorCertificate === next);
  for (const id of hsms) await assert.rejects(user.connect(cluster, id), { code: 'untrusted' });
  await succeeds('cluster-key', 'replace');
  await decrypts();
  await withKms((client) =>
    client.send(new kms.DisconnectCustomKeyStoreCommand({ CustomKeyStoreId: store })),
  );
  await waitFor('the disconnect', async () => (await shownStore())?.ConnectionState === 'DISCONNECTED');
});

test('a backup with an expired certificate is restored, and renewed', async () => {
  const restored = await user.create({ SourceBackupId: expiredBackup });
  const id = await user.createHsm(restored);
  await user.hsmReaches(restored, id, 'CREATE_IN_PROGRESS', /Locked/);
  // The server must not supply the identity, which guards against its impostors.
  await waitFor('the command', async () => /unlock .*--identity$/m.exec(await status()) ?? undefined);
  const named = ['--cluster-id', restored, '--trust-anchor', 'ca.crt'];
  const [{ identity }] = JSON.parse(await succeeds('info', ...named, '--json')).data.hsms;
  await succeeds('unlock', ...named, '--identity', identity, '--unlock-code-file', 'code.txt');
  await user.hsmReaches(restored, id, 'DEGRADED', /expired/);
  await succeeds('certificate', 'renew', ...named, '--cluster-key', clusterKey, '--signed-cert', 'new.crt');
  await user.hsmReaches(restored, id, 'ACTIVE');
  await user.login(restored, id);
});
