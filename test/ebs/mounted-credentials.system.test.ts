/**
 * A mounted ext4 file system stops when its credential ends, and only then. Each case ends by reading all its
 * files over a new connection. The server checks keys every few seconds, so the cases run at the same time.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { LOGIN_VERSION } from '../../src/cli/commands/login/state.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { policyOf } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmMain } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { startVolumeSite } from './direct/site.ts';
import {
  type Credentials,
  IAM,
  idToken,
  mount,
  newUser,
  newVolume,
  PolicyDocument,
  SIGN_IN,
  send,
  signIn,
  trustPeople,
  withMounts,
} from './mount.ts';

await fileNeedsOneServer('restarts its server');
await requirePrograms('bash', 'nbdcopy', 'e2fsck');
const [listen, nbd] = [await freeAddress(), await freeAddress()];
const site = await startVolumeSite([...SIGN_IN, `--listen=${listen}`, `--volume-listen=${nbd}`]);
after(() => site[Symbol.asyncDispose]());
const at = { endpoint: `http://${listen}`, call: site.call, path: site.path };
await trustPeople(at);
const owner = await (await newUser(at, 'owner')).newKey();
const WAITS = 'requests wait';
const SLOWLY = { pauseMs: 2000, timeoutMs: 120_000 };

type Disk = Awaited<ReturnType<typeof mount>>;

function writeIn(name: string, file: string, text: string): void {
  const path = join(site.path(name), file);
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileSync(path, text, { mode: 0o600 });
}

/** Mounts a new volume with the access key of a new user. */
async function mountAsUser(name: string, through = at) {
  const user = await newUser(at, name);
  const key = await user.newKey();
  const disk = await mount(through, name, await newVolume(at), key);
  await disk.write();
  return {
    ...disk,
    user,
    key,
    deleteKey: () => user.iam('DeleteAccessKey', { AccessKeyId: key.accessKeyId }),
  };
}

/** Returns whether the server has suspended a key of this credential or volume. */
async function isSuspended(id: string): Promise<boolean> {
  const LookupAttributes = [{ AttributeKey: 'EventName', AttributeValue: 'SuspendConnectionKey' }];
  return (await send(at, 'cloudtrail:LookupEvents', { LookupAttributes })).includes(id);
}

const suspensionOf = ({ accessKeyId }: Credentials) =>
  waitFor(`the suspension of ${accessKeyId}`, () => isSuspended(accessKeyId), SLOWLY);

/** Checks that a write waits until `end` is called, and that no file is lost. */
async function waitsUntil(disk: Disk, end: () => unknown): Promise<void> {
  const writing = disk.write();
  assert.equal(await Promise.race([writing, delay(3000, 'waits')]), 'waits');
  await end();
  await writing;
  await disk.check(owner);
}

/** Forwards connections to an address. During an outage, it closes them, and never answers new ones. */
async function startNetwork(address: string) {
  const sockets = new Set<Socket>();
  const state = { isUp: true };
  const server = createServer((near) => {
    sockets.add(near.on('error', () => undefined));
    if (!state.isUp) return;
    const far = createConnection(Number(address.split(':')[1]), '127.0.0.1').on('error', () => undefined);
    near.on('close', () => far.destroy()).pipe(far);
    far.on('close', () => near.destroy()).pipe(near);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cut = (): void => {
    state.isUp = false;
    for (const socket of sockets) socket.destroy();
  };
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    state,
    cut,
    [Symbol.dispose]: () => server.close() && cut(),
  };
}

describe('a disk', { ...withMounts, concurrency: true }, () => {
  test('pauses when its session expires, as announced, and continues with a new session', async () => {
    const volume = await newVolume(at);
    const session = await signIn(at, 45);
    await using disk = await mount(at, 'expiring', volume, session);
    await disk.shown('will pause at 2');
    await disk.write();
    await suspensionOf(session);
    await disk.shown(WAITS);
    await waitsUntil(disk, async () => disk.useKey(await signIn(at, 3600)));
  });

  test('does not pause if its profile renews the session', async () => {
    const volume = await newVolume(at);
    writeIn('renewing', 'token', await idToken(60));
    const profile = `role_arn = ${IAM}:role/people\nweb_identity_token_file = token`;
    await using disk = await mount(at, 'renewing', volume, profile);
    writeIn('renewing', 'token', await idToken(3600));
    await waitFor('the end of the first session', () => disk.write().then(() => isSuspended(volume)), SLOWLY);
    await disk.write();
    assert.match(disk.notices(), /^(?:.* now uses ASIA\w+\.\n)+$/);
    await disk.check(owner);
  });

  test('waits if the old access key is deleted before the profile has the secret of the new one', async () => {
    await using disk = await mountAsUser('halfway');
    const next = await disk.user.newKey();
    disk.useKey({ ...next, secretAccessKey: disk.key.secretAccessKey });
    await disk.shown('stays connected');
    await disk.deleteKey();
    await disk.shown(WAITS);
    await waitsUntil(disk, () => disk.useKey(next));
    assert.doesNotMatch(disk.notices(), /Canonical String/);
  });

  test('stays with its server and Region when the profile names others', async () => {
    await using disk = await mountAsUser('moved');
    disk.configure('', { region: 'eu-west-1' });
    await disk.user.iam('DeleteUserPolicy', { PolicyName: 'all' });
    await disk.shown('AccessDenied');
    await disk.user.allow();
    await disk.shown('is connected again');
    await disk.deleteKey();
    disk.useKey(await disk.user.newKey());
    await disk.shown('now uses');
    disk.configure('ca_bundle = absent.pem', { endpoint: `https://${listen}` });
    disk.useKey(await disk.user.newKey());
    await disk.shown('now uses');
    await disk.write();
    await disk.check(owner);
  });

  test('waits while the profile is for another account', async () => {
    await using disk = await mountAsUser('foreign');
    disk.useKey({ ...site.other.credentials, sessionToken: '' });
    await disk.deleteKey();
    await disk.shown(`${WAITS}. The profile is now for account`);
    await waitsUntil(disk, async () => disk.useKey(await disk.user.newKey()));
  });

  test('continues if its client sleeps through a rotation', async () => {
    await using disk = await mountAsUser('sleeping');
    disk.child.kill('SIGSTOP');
    disk.useKey(await disk.user.newKey());
    await disk.deleteKey();
    await suspensionOf(disk.key);
    await waitsUntil(disk, () => disk.child.kill('SIGCONT'));
  });

  test('continues if the network is down during a rotation', async () => {
    using api = await startNetwork(listen);
    using host = await startNetwork(nbd);
    const through = { ...at, endpoint: `http://${api.address}`, address: host.address };
    await using disk = await mountAsUser('offline', through);
    for (const network of [api, host]) network.cut();
    disk.useKey(await disk.user.newKey());
    await disk.deleteKey();
    await suspensionOf(disk.key);
    host.state.isUp = true;
    await disk.shown(WAITS);
    await waitsUntil(disk, () => Object.assign(api.state, { isUp: true }));
    // The calls that got no answer must not keep the command running.
    disk.child.kill();
    await waitFor('the exit', () => disk.child.exitCode !== null);
  });
});

test('a disk continues if the server restarts during a rotation', withMounts, async () => {
  await using disk = await mountAsUser('restarted');
  const next = await disk.user.newKey();
  await disk.deleteKey();
  await suspensionOf(disk.key);
  await site.use('data');
  await waitsUntil(disk, () => disk.useKey(next));
});

test('a role and a login get new sessions after the operator has revoked all', withMounts, async () => {
  const trust = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: `${IAM}:root` } });
  await send(at, 'iam:CreateRole', { RoleName: 'jobs', AssumeRolePolicyDocument: trust });
  await send(at, 'iam:PutRolePolicy', { RoleName: 'jobs', PolicyName: 'all', PolicyDocument });
  writeIn('role', 'credentials', credentialsSection('source', owner));
  const assuming = `role_arn = ${IAM}:role/jobs\nsource_profile = source`;
  await using ofRole = await mount(at, 'role', await newVolume(at), assuming);

  // `lockholm login` saves its session in a file. This login has no refresh token.
  const role = '000000000000/people';
  const login = {
    version: LOGIN_VERSION,
    server: { origin: at.endpoint, region: 'us-east-1' },
    choices: {},
    roles: { [role]: `${IAM}:role/people` },
    tokens: { idToken: await idToken(3600), issued: Date.now(), expires: Date.now() + 3_600_000 },
    sessions: {},
  };
  const file = `.local/state/lockholm/logins/${hash('sha256', at.endpoint).slice(0, 32)}.json`;
  writeIn('login', file, JSON.stringify(login));
  const command = `${process.execPath} ${lockholmMain} login ${at.endpoint} --credentials ${role}`;
  await using ofLogin = await mount(at, 'login', await newVolume(at), `credential_process = ${command}`);
  await ofLogin.shown('will pause at');
  assert.equal(ofRole.notices(), '');

  await Promise.all([ofRole.write(), ofLogin.write()]);
  await site.operator('RevokeSessions');
  for (const disk of [ofRole, ofLogin]) {
    await disk.shown('now uses');
    await disk.write();
    await disk.check(owner);
  }
});

test('the command announces the pause before it goes into the background', async () => {
  const [VolumeId, session] = [await newVolume(at), await signIn(at, 600)];
  const { stdout, stderr } = await lockholm(['volume', 'connect', VolumeId, '--background', '--json'], {
    env: {
      HOME: site.path('background'),
      AWS_ENDPOINT_URL: at.endpoint,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: session.accessKeyId,
      AWS_SECRET_ACCESS_KEY: session.secretAccessKey,
      AWS_SESSION_TOKEN: session.sessionToken,
      AWS_EC2_METADATA_DISABLED: 'true',
    },
  });
  const { PausesAt, ProcessId } = JSON.parse(stdout);
  process.kill(ProcessId);
  assert.ok(stderr.includes(`will pause at ${PausesAt}`), stderr);
  const claims = JSON.parse(`${Buffer.from(session.sessionToken.split('.')[1] ?? '', 'base64url')}`);
  assert.equal(Date.parse(PausesAt), claims.expires * 1000);
});
