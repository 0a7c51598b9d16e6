/**
 * Parties without access to the server's machine read an object, and the report must say that they can: the
 * keeper of the recovery folder, and whoever terminates TLS. The tests run in order on one server.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:https';
import { dirname } from 'node:path';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { parse, stringify } from 'yaml';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { inThisProcess } from '../support/command-line.ts';
import { freeAddress } from '../support/free-address.ts';
import { sdkSettings, startProductionServer } from '../support/production-server.ts';
import { certificateFor } from '../support/xks-proxy.ts';

const endpoint = `https://${await freeAddress()}`;
const server = await startProductionServer(`--public-url ${endpoint} --account 111122223333`);
after(() => server.stop());
const { data, config } = server;

const inFolder = readFileSync(server.credentialsFile, 'utf8');
const keyOf = (profile: string) => credentialsIn(parseSection(inFolder, profile)) ?? assert.fail(profile);
const clients: (S3 | IAM | STS)[] = [];
after(() => clients.map((client) => client.destroy()));
function closedAtEnd<Client extends S3 | IAM | STS>(client: Client): Client {
  clients.push(client);
  return client;
}
type Key = ReturnType<typeof keyOf>;
const clientWith = (key: Key, url = endpoint, ca = server.ca) =>
  closedAtEnd(new S3({ ...sdkSettings(url, ca, key), forcePathStyle: true }));
const clientOf = (profile: string, url?: string, ca?: typeof server.ca) =>
  clientWith(keyOf(profile), url, ca);

async function newSession(key: Key) {
  const sts = closedAtEnd(new STS(sdkSettings(endpoint, server.ca, key)));
  const {
    AccessKeyId = '',
    SecretAccessKey = '',
    SessionToken = '',
  } = (await sts.getSessionToken({})).Credentials ?? {};
  return { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
}

/** Creates an administrator, and returns its access key. */
async function newUser(key: Key, UserName: string): Promise<Key> {
  const iam = closedAtEnd(new IAM(sdkSettings(endpoint, server.ca, key)));
  await iam.createUser({ UserName });
  await iam.attachUserPolicy({ UserName, PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' });
  const { AccessKeyId = '', SecretAccessKey = '' } =
    (await iam.createAccessKey({ UserName })).AccessKey ?? {};
  return { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
}

async function runCommands(steps: readonly string[]): Promise<void> {
  for (const step of steps.filter((each) => each.startsWith('lockholm '))) {
    const { code, stderr } = await server.run(step.replace('lockholm ', ''));
    assert.equal(code, 0, stderr);
  }
}

const SECRET = 'the salaries of the board';
const object = { Bucket: 'papers', Key: 'salaries' };
const read = async (client: S3) => (await client.getObject(object)).Body?.transformToString();
await clientOf('company').createBucket({ Bucket: object.Bucket });
await clientOf('company').putObject({ ...object, Body: SECRET });

// The recovery folder's disk is taken out of the machine.
const folder = dirname(server.credentialsFile);
renameSync(folder, `${folder}-elsewhere`);

const ask = (Who: string, Subject = 's3://papers/salaries') =>
  callOperator(data, 'AskCustody', { Who, Subject });
async function custody(args: readonly string[], env = {}) {
  const { stdout, stderr } = await inThisProcess(registerCustody, ['custody', ...args], { env });
  return stdout || assert.fail(stderr);
}
const declare = (...args: readonly string[]) =>
  custody(['declare', ...args, '--config', config, '--data', data]);
async function levelForTenant(who: string): Promise<string> {
  const env = {
    AWS_SHARED_CREDENTIALS_FILE: `${folder}-elsewhere/credentials`,
    AWS_CA_BUNDLE: `${folder}-elsewhere/ca.pem`,
  };
  return JSON.parse(await custody(['ask', who, 's3://papers', '--json', '--profile', 'company'], env)).Level;
}

test('a role that no declaration ties to anything is not "No"', async () => {
  await declare('--holder', 'seal=root', '--releases', 'Ann');
  for (const [role, country] of Object.entries({ root: 'AR', build: 'CL', 'seal-holder': 'PE' })) {
    assert.equal((await ask(`authority:${country}`)).Level, 'no');
    await declare('--role', `Firm ${country}=${role}`, '--jurisdiction', `Firm ${country}=${country}`);
    assert.equal((await ask(`authority:${country}`)).Level, 'not-known', role);
  }
});

test('whoever terminates TLS sees the object, and is assumed until declared', async (t) => {
  const certificate = certificateFor('127.0.0.1');
  let seen = '';
  const proxy = createServer(certificate, (incoming, outgoing) => {
    const { method, headers } = incoming;
    const options = { method, headers, ca: server.ca, agent: false } as const;
    const forwarded = request(endpoint + incoming.url, options, (reply) => {
      outgoing.writeHead(reply.statusCode ?? 502, reply.headers);
      reply.on('data', (chunk) => {
        seen += chunk;
      });
      reply.pipe(outgoing);
    });
    incoming.pipe(forwarded);
  });
  const address = new URL(`https://${await freeAddress()}`);
  await once(proxy.listen(Number(address.port), address.hostname), 'listening');
  t.after(() => proxy.close().closeAllConnections());
  await read(clientOf('company', address.origin, certificate.cert));
  assert.equal(seen, SECRET);

  const original = readFileSync(config, 'utf8');
  assert.equal((await ask('Japanese government')).Level, 'no');
  appendFileSync(config, '\ntrusted-proxies: 127.0.0.1,192.0.2.1\n');
  await server.restart();
  const assumed = await ask('Japanese government');
  assert.equal(assumed.Answer, 'Yes, until revoked');
  assert.match(assumed.Because, /see the data pass through the proxy that terminates TLS/);
  assert.match(assumed.Assumed ?? '', /lockholm custody declare --role NAME=tls-endpoint/);

  await declare('--role', 'us=tls-endpoint');
  assert.equal((await ask('Japanese government')).Level, 'no');
  assert.equal(await levelForTenant('Japanese government'), 'no');
  // A named company does not inherit the operator's jurisdiction.
  await declare('--role', 'Edge=tls-endpoint');
  assert.equal((await ask('Japanese government')).Level, 'until-revoked');
  await declare('--jurisdiction', 'Edge=JP');
  assert.equal((await ask('Indian government')).Level, 'no');
  assert.equal(await levelForTenant('Japanese government'), 'until-revoked');
  // The responses of STS contain credentials, with which the proxy could call the server itself.
  assert.match(
    await custody(['report', 's3://papers', '--data', data]),
    /Japanese government +Yes, until revoked +No +Not known, but/,
  );
  const why = await custody(['ask', 'Edge', 's3://papers', '--why', '--data', data]);
  assert.match(why, /Edge runs the proxy that terminates TLS\./);
  assert.doesNotMatch(why, /user tls-proxy|on the machine/);
  const session = clientWith(await newSession(keyOf('company')));

  // A client sends its own key with each request.
  const SSECustomerKey = randomBytes(16).toString('hex');
  await clientOf('company').putBucketEncryption({
    Bucket: object.Bucket,
    ServerSideEncryptionConfiguration: { Rules: [{ BlockedEncryptionTypes: { EncryptionType: ['NONE'] } }] },
  });
  await clientOf('company').putObject({
    ...object,
    Key: 'own',
    Body: '',
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey,
  });
  assert.equal((await ask('Edge', 's3://papers/own')).Level, 'permanently');

  const { Next, After, Steps } = await ask('Japanese government');
  assert.deepEqual([Next, After?.Answer], ['Terminate TLS on the server itself.', 'No']);
  // A proxy on the server's own machine adds no party.
  writeFileSync(config, stringify({ ...parse(original), 'trusted-proxies': '127.0.0.1' }));
  await server.restart();
  // The former proxy may have kept the session.
  assert.equal(await read(session), SECRET);
  assert.match((await ask('Edge')).Because, /^Edge had credentials that may still work/);
  await runCommands(Steps);
  await assert.rejects(read(session), { name: 'ExpiredToken' });
  const { Answer, Limit = '' } = await ask('Japanese government');
  assert.equal(Answer, 'No');
  assert.match(Limit, /data that a proxy or another company has already seen/);
  // The former proxy may have kept the client's key, but it has no other key.
  const inDoubt = await ask('Indian government', 's3://papers/own');
  assert.deepEqual(
    [inDoubt.Next, inDoubt.After?.Level],
    ['Make sure that you have the only copy of the key.', 'no'],
  );
  await runCommands(inDoubt.Steps);
  assert.equal((await ask('Japanese government', 's3://papers/own')).Level, 'not-known');
  assert.equal((await ask('Indian government', 's3://papers/own')).Level, 'no');
});

test('the keeper of the recovery folder reads the object, until its access keys are deactivated', async () => {
  assert.equal((await ask('US government')).Level, 'no');
  await declare('--seal', 'Vault', '--jurisdiction', 'Vault=US');
  const profiles = ['company', 'company-administrator'];
  for (const profile of profiles) assert.equal(await read(clientOf(profile)), SECRET);
  // The keeper obtains credentials that outlive those in the folder.
  const user = await newUser(keyOf('company-administrator'), 'svc');
  const keys = [user, await newUser(user, 'svc2')].map((key) => clientWith(key));
  const session = clientWith(await newSession(keyOf('company-administrator')));
  const { Answer, Because, After, Steps } = await ask('US government');
  assert.equal(Answer, 'Yes, until revoked');
  assert.match(Because, /can order Vault to .* with an access key from the recovery folder/);
  assert.equal(await levelForTenant('US government'), 'until-revoked');

  assert.match(Steps[0] ?? '', /^Give your administrators single sign-on/);
  const printed = await custody(['ask', 'US government', 's3://papers/salaries', '--steps', '--data', data]);
  assert.match(printed, /The answer then becomes "[^"]+"\.\n\nNot considered: /);

  // A company in the owner's own jurisdiction can be ordered without the owner too.
  await declare('--seal', 'Bank', '--jurisdiction', 'Bank=DE');
  assert.match((await ask('Bank')).Next, /^Deactivate the access keys in the recovery folder/);

  // A former keeper may still have the credentials.
  await declare('--seal', 'Notary', '--jurisdiction', 'Notary=CH');
  async function assertAccess(...clients: readonly S3[]) {
    for (const client of clients) assert.equal(await read(client), SECRET);
    assert.equal((await ask('US government')).Level, 'not-known');
    assert.equal((await ask('Swiss government')).Level, 'until-revoked');
  }
  await assertAccess();
  const isOfFolder = (step: string) => profiles.some((profile) => step.endsWith(keyOf(profile).accessKeyId));
  await runCommands(Steps.filter(isOfFolder));
  for (const profile of profiles)
    await assert.rejects(read(clientOf(profile)), { name: 'InvalidAccessKeyId' });
  await assertAccess(...keys, session);
  await runCommands(Steps.filter((step) => !isOfFolder(step)).slice(0, -1));
  await assertAccess(session);
  for (const government of ['US government', 'Swiss government'])
    assert.deepEqual((await ask(government)).Steps, Steps.slice(-1));
  await runCommands(Steps.slice(-1));
  for (const client of keys) await assert.rejects(read(client), { name: 'InvalidAccessKeyId' });
  await assert.rejects(read(session), { name: 'ExpiredToken' });
  assert.match(
    (await ask('Notary')).Limit ?? '',
    /that this party hosts or keeps, and data that it has already seen/,
  );
  for (const government of ['US government', 'Swiss government'])
    assert.equal((await ask(government)).Level, After?.Level);
});

test('a tenant’s report asks for its jurisdiction only until the tenant has declared it', async () => {
  const { AccessKey } = await callOperator(data, 'CreateAccount', { Name: 'shop' });
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = AccessKey ?? assert.fail();
  const shop = clientWith({ accessKeyId, secretAccessKey });
  await shop.createBucket({ Bucket: 'goods' });
  await shop.putObject({ Bucket: 'goods', Key: 'prices', Body: 'x' });
  const file = `${folder}-shop`;
  const section = credentialsSection('shop', { accessKeyId, secretAccessKey });
  writeFileSync(file, `${section}endpoint_url = ${endpoint}\nregion = us-east-1\n`, { mode: 0o600 });
  const env = { AWS_SHARED_CREDENTIALS_FILE: file, AWS_CA_BUNDLE: `${folder}-elsewhere/ca.pem` };
  const asShop = (...args: readonly string[]) => custody([...args, '--profile', 'shop'], env);
  assert.match(await asShop('report', 's3://goods'), /Declare your own jurisdiction/);
  await asShop('declare', '--jurisdiction', 'FR');
  assert.doesNotMatch(await asShop('report', 's3://goods'), /Declare your own jurisdiction/);
});
