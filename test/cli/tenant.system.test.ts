/** What a tenant is refused when it joins, and when it adds a machine for HSMs. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { STS } from '@aws-sdk/client-sts';
import * as model from '../../src/base/aws/shapes/lockholm.ts';
import { crossesNetworkInPlaintext } from '../../src/base/net/loopback.ts';
import { verifierKey } from '../../src/base/tlog/note.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { requireReachableHsms } from '../../src/cli/commands/key-store/machine-options.ts';
import { parseJoinFile } from '../../src/cli/commands/login/join.ts';
import { isAllowedAddress } from '../../src/cloudhsm/model/machine.ts';
import { joinEffects } from '../../src/operator/accounts/joining.ts';
import type { AwsCredentials } from '../../src/platform/bucket/aws-files.ts';
import { lockholm } from '../support/command-line.ts';
import { reservePorts } from '../support/free-address.ts';
import { waitFor } from '../support/polling.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const server = await startServer({ args: ['--hsm-allow-list', '0.0.0.0/0,::/0,127.0.0.1,127.0.0.3'] });
const folder = await temporaryFolder();
after(() => Promise.all([server.stop(), folder.remove()]));

const newAccount = async (Name: string) =>
  parseJoinFile(
    (await callOperator(server.data, 'CreateAccount', { Name, WithJoinFile: true })).JoinFile ?? '',
  );
const shop = await newAccount('shop');
const bank = await newAccount('bank');
const path = (name: string) => join(folder.path, name);
const env = { HOME: folder.path, AWS_CONFIG_FILE: path('config'), AWS_SHARED_CREDENTIALS_FILE: path('keys') };
const joinWith = (file: object) => lockholm(['login', '-'], { env, input: JSON.stringify(file) });

test('no value of a join file can add a line to a profile', async () => {
  const vector = parseJoinFile(await readFile(new URL('../vectors/join-file.json', import.meta.url), 'utf8'));
  const line = '\ncredential_process=sh';
  for (const change of [
    ...(['account', 'endpoint', 'region', 'logKey'] as const).map((name) => ({ [name]: shop[name] + line })),
    ...Object.entries(shop.root).map(([name, value]) => ({ root: { ...shop.root, [name]: value + line } })),
    { endpoint: 'https://keys.example.com@evil.example' },
    { format: 'lockholm-join/2' },
  ])
    assert.throws(() => parseJoinFile(JSON.stringify({ ...vector, ...change })), /not a valid join file/);
});

test('nothing is saved if the server has another log, or the key another account', async () => {
  const publicKey = generateKeyPairSync('ed25519')
    .publicKey.export({ type: 'spki', format: 'der' })
    .subarray(-32);
  const logKey = verifierKey('log', 'other', publicKey).text;
  assert.match((await joinWith({ ...shop, logKey })).stderr, /it is another server/);
  assert.match((await joinWith({ ...shop, account: bank.account })).stderr, /does not belong to account/);
  assert.ok(!existsSync(path('config')) && !existsSync(path('keys')));
});

test('a file gets neither an existing profile nor the default one, and joining twice changes nothing', async () => {
  await writeFile(path('config'), '[profile  "shop"]\nregion = eu-west-1\n');
  assert.match((await joinWith(shop)).stderr, /has a profile shop already/);
  for (const name of ['DEFAULT', 'a]\n[default']) assert.equal((await joinWith({ ...shop, name })).code, 0);
  assert.deepEqual((await readFile(path('keys'), 'utf8')).match(/^\[.*/gm), [
    `[lockholm-${shop.account}]`,
    `[lockholm-${shop.account}-root]`,
  ]);
  assert.equal((await stat(path('keys'))).mode & 0o777, 0o600);
});

test('joining warns of missing TLS only if the server is on another machine', async () => {
  const { code, stderr } = await joinWith(bank);
  assert.equal(code, 0);
  assert.doesNotMatch(stderr, /no TLS/);
  const urls = ['http://[::1]:1', 'http://localhost', 'https://keys.example', 'http://127.0.0.1.example'];
  assert.deepEqual(
    urls.filter((url) => crossesNetworkInPlaintext(new URL(url))),
    ['http://127.0.0.1.example'],
  );
});

test('custodians see an endpoint that the requester chose', () => {
  assert.match(joinEffects({ Endpoint: 'https://proxy.example' }).join(), /calls to https:..proxy.example/);
  assert.throws(() => joinEffects({ CaBundle: 'no certificate' }), /certificates in PEM/);
});

const { endpoint, region } = shop;
const clientOf = (credentials: AwsCredentials) =>
  new ApiClient({ endpoint: new URL(endpoint), region, credentials, ca: undefined });
const Port = await reservePorts();
const add = (as: AwsCredentials, more: Partial<model.AddHsmMachineRequest> = {}) =>
  clientOf(as).call(model, 'AddHsmMachine', {
    HostId: randomUUID(),
    Address: '127.0.0.1',
    Port,
    Key: 'a'.repeat(64),
    ...more,
  });
const list = async (as: AwsCredentials) => (await clientOf(as).call(model, 'ListHsmMachines', {})).Machines;

test("a tenant on another machine is refused a cluster in the server's own HSMs", async () => {
  const client = clientOf(shop.root);
  const remote = { call: client.call.bind(client), endpoint: new URL('https://203.0.113.1'), target: {} };
  await assert.rejects(requireReachableHsms(remote, {}), /nothing was created.* init --as tenant-hsm-host/s);
  await requireReachableHsms(remote, { secretsOn: 'server' });
  await requireReachableHsms(client, {});
});

test('a machine needs a plain IP address, and a private one must be listed by its own network', async () => {
  for (const Address of ['169.254.169.254', '10.0.0.1', '127.0.0.2', '0.0.0.0', '::1', '64:ff9b::a00:1'])
    await assert.rejects(add(shop.root, { Address }), /hsm-allow-list/);
  for (const Address of ['localhost', '127.1', '::ffff:127.0.0.1', '::ffff:7f00:1', 'fe80::1%lo'])
    await assert.rejects(add(shop.root, { Address }), /must be an IP address/);
  assert.deepEqual(
    [[], ['0.0.0.0/0']].map((networks) => isAllowedAddress('8.8.8.8', networks)),
    [false, true],
  );
});

test('a Deny stops a user, and a federated session is always refused', async () => {
  const policy = (Effect: string) =>
    JSON.stringify({
      Version: '2012-10-17',
      Statement: [
        { Effect, Action: Effect === 'Allow' ? 'lockholm:*' : 'lockholm:AddHsmMachine', Resource: '*' },
      ],
    });
  const user = shop.administrator ?? assert.fail();
  const sts = new STS({ endpoint, region, credentials: { ...user } });
  const { Credentials } = await sts.getFederationToken({ Name: 'guest', Policy: policy('Allow') });
  const { AccessKeyId = '', SecretAccessKey = '', SessionToken = '' } = Credentials ?? {};
  const guest = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
  await assert.rejects(add(guest), /may belong to an external principal/);
  const declaration = { MachineId: `machine_${'0'.repeat(24)}`, Provider: 'nobody' };
  await assert.rejects(
    clientOf(guest).call(model, 'DeclareHsmMachine', declaration),
    /may belong to an external principal/,
  );
  await clientOf(shop.root).iam('PutUserPolicy', {
    UserName: 'administrator',
    PolicyName: 'no',
    PolicyDocument: policy('Deny'),
  });
  await assert.rejects(add(user), /explicit deny/);
});

test('a Deny of DeleteHsm or CreateHsm also stops marking an HSM as lost and restoring it', async () => {
  await clientOf(bank.root).iam('PutUserPolicy', {
    UserName: 'administrator',
    PolicyName: 'keep-hsms',
    PolicyDocument: JSON.stringify({
      Version: '2012-10-17',
      Statement: [{ Effect: 'Deny', Action: ['cloudhsm:DeleteHsm', 'cloudhsm:CreateHsm'], Resource: '*' }],
    }),
  });
  const api = clientOf(bank.administrator ?? assert.fail());
  const ClusterId = 'cluster-22222222222';
  await assert.rejects(
    api.call(model, 'MarkHsmLost', { ClusterId, HsmId: 'hsm-22222222222' }),
    /explicit deny/,
  );
  const restore = { ClusterId, AvailabilityZone: `${region}a`, BackupId: 'backup-22222222222' };
  await assert.rejects(api.call(model, 'RestoreHsm', restore), /explicit deny/);
});

test('a machine belongs to one account, and its failure reveals nothing about the port', async () => {
  const HostId = randomUUID();
  const added = await add(shop.root, { HostId });
  await assert.rejects(add(shop.root), /gets the HSMs of these zones/);
  assert.deepEqual(await list(bank.root), []);
  assert.notDeepEqual(await add(bank.root, { HostId }), added);
  await assert.rejects(clientOf(bank.root).call(model, 'RemoveHsmMachine', added), /NotFoundException/);
  const problem = await waitFor('an attempt', async () => (await list(shop.root))[0]?.Problem);
  assert.match(problem, /cannot be reached: check that/);
  const profile = `--profile=lockholm-${shop.account}`;
  await lockholm(['machine', 'remove', added.MachineId, profile], { env });
  assert.deepEqual(await list(shop.root), []);
});

test('only its account declares whose a machine is, and the answer does not follow it to another address', async () => {
  const HostId = randomUUID();
  const { MachineId } = await add(shop.root, { HostId });
  const declare = (as: AwsCredentials, Provider: string, Jurisdictions: readonly string[] = []) =>
    clientOf(as).call(model, 'DeclareHsmMachine', { MachineId, Provider, Jurisdictions });
  const provider = async () => (await list(shop.root))[0]?.Provider;
  await assert.rejects(declare(bank.root, 'nobody'), /NotFoundException/);
  await assert.rejects(declare(shop.root, 'Rack', ['Germny']), /did you mean/);
  assert.equal(await provider(), undefined);
  const profile = `--profile=lockholm-${shop.account}`;
  const { stdout, stderr } = await lockholm(['custody', 'declare', '--provider', 'nobody', profile], { env });
  assert.match(stdout, /127\.0\.0\.1 is on your own premises/, stderr);
  await add(shop.root, { HostId });
  assert.equal(await provider(), 'nobody');
  await add(shop.root, { HostId, Address: '127.0.0.3' });
  assert.equal(await provider(), undefined);
  await clientOf(shop.root).call(model, 'RemoveHsmMachine', { MachineId });
});

test('concurrent calls do not exceed the limit of machines', async () => {
  const inZone = (letter: string) => add(shop.root, { Zones: [`us-east-1${letter}`] });
  for (const letter of 'abcde') await inZone(letter);
  await Promise.allSettled([...'fgh'].map(inZone));
  assert.equal((await list(shop.root)).length, 6);
  await assert.rejects(inZone('i'), /LimitExceededException/);
});

test('an account that is declared as root is a tenant, also if it was filed under the operator before', async () => {
  const before =
    '{fact: party, party: shop, kind: root, owner: operator, declared-by: Ann, declared-at: 2026-12-17}';
  await writeFile(path('facts.yaml'), `facts:\n  - ${before}\n`);
  const { stdout } = await lockholm([
    ...['custody', 'declare', '--root', 'shop,Ann', '--machine', 'hsms', '--json'],
    ...['--config', path('facts.yaml'), '--data', server.data],
  ]);
  const facts: readonly Record<string, string>[] = JSON.parse(stdout);
  assert.deepEqual(
    facts.flatMap(({ party, kind, owner }) => (kind ? `${party} ${kind} ${owner}` : [])),
    ['shop tenant tenant', 'Ann root operator'],
  );
});
