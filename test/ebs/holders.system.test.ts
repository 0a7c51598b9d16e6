/**
 * What happens to a connection key when its holder's access changes. The server checks the holders every few
 * seconds, so the cases of each group run at the same time.
 */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import type { ListAccessResponse } from '../../src/base/aws/shapes/lockholm.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { reservePorts } from '../support/free-address.ts';
import { isTlsRefusal, NbdClient } from '../support/nbd-client.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { shiftedClock } from '../support/shifted-clock.ts';
import { startVolumeSite } from './direct/site.ts';

await fileNeedsOneServer('moves the clock of its server');
allowOnDemandBackups();
const provider = await startOidcIssuer();
const ISSUER = `${provider.url}/honest`.replace('http://', '');
const site = await startVolumeSite([
  `--volume-listen=127.0.0.1:${await reservePorts()}`,
  `--sign-in=http://${ISSUER}`,
  '--sign-in-client=lockholm',
]);
after(async () => {
  await site[Symbol.asyncDispose]();
  provider.stop();
});

const IAM = 'arn:aws:iam::000000000000';
const ALL = { Effect: 'Allow', Action: '*', Resource: '*' };
/** The promised minute. */
const IN_TIME = { timeoutMs: 60_000, pauseMs: 1000 };
const iam = async (name: string, input: object) => succeeded(await site.call(`iam:${name}`, input));
const keyIdOf = ({ credentials }: S3Options): string => credentials?.accessKeyId ?? assert.fail();
await iam('CreateOpenIDConnectProvider', { Url: `https://${ISSUER}`, ClientIDList: ['lockholm'] });

async function attached(input: object = {}): Promise<string> {
  const VolumeId = await site.newVolume(input);
  await site.ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
  return VolumeId;
}

const request = (VolumeId: string, as?: S3Options, Replaces?: string) =>
  site.call('lockholm:GetVolumeConnection', { VolumeId, Replaces }, as);
async function connection(...args: Parameters<typeof request>) {
  const { Port, Identity, PreSharedKey } = JSON.parse(succeeded(await request(...args)));
  return { port: Port as number, identity: Identity as string, psk: Buffer.from(PreSharedKey, 'hex') };
}
type Connection = Awaited<ReturnType<typeof connection>>;

async function opens(key: Connection): Promise<boolean> {
  try {
    using disk = await NbdClient.open(key);
    await disk.read(0, 1);
    return true;
  } catch (error) {
    if (!isTlsRefusal(error as Error)) throw error;
    return false;
  }
}
const stops = (key: Connection) => waitFor('the key to stop', async () => !(await opens(key)), IN_TIME);
const resumes = (key: Connection) => waitFor('the key to work', () => opens(key), IN_TIME);
/** The server lets a client replace a suspended key, but not a revoked one. */
const isRevoked = async (volume: string, { identity }: Connection): Promise<boolean> =>
  /IncorrectState/.test((await request(volume, undefined, identity)).text);

const putPolicy = (UserName: string, ...statements: readonly object[]) =>
  iam('PutUserPolicy', { UserName, PolicyName: 'all', PolicyDocument: policyOf(...statements) });
const deletePolicy = (UserName: string) => iam('DeleteUserPolicy', { UserName, PolicyName: 'all' });
async function deleteUser(UserName: string, user: S3Options): Promise<void> {
  await deletePolicy(UserName);
  await iam('DeleteAccessKey', { UserName, AccessKeyId: keyIdOf(user) });
  await iam('DeleteUser', { UserName });
}

async function createRole(RoleName: string, trust: object = {}): Promise<void> {
  const statement = { Effect: 'Allow', Action: 'sts:*', Principal: { AWS: `${IAM}:root` }, ...trust };
  await iam('CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(statement) });
  await iam('PutRolePolicy', { RoleName, PolicyName: 'all', PolicyDocument: policyOf(ALL) });
}
async function assume(role: string, as: S3Options, more: object = {}): Promise<S3Options> {
  const input = { RoleArn: `${IAM}:role/${role}`, RoleSessionName: 'job', DurationSeconds: 900, ...more };
  return { credentials: credentialsIn(succeeded(await site.call('sts:AssumeRole', input, as))) };
}
const trustOfPeople = (...subjects: readonly string[]) => ({
  Effect: 'Allow',
  Action: 'sts:AssumeRoleWithWebIdentity',
  Principal: { Federated: `${IAM}:oidc-provider/${ISSUER}` },
  Condition: { StringEquals: { [`${ISSUER}:aud`]: 'lockholm', [`${ISSUER}:sub`]: subjects } },
});
async function signIn(sub: string, role: string, now = Date.now()): Promise<S3Options> {
  const iat = Math.floor(now / 1000);
  const claims = { sub, email: `${sub}@example.com`, email_verified: true, iat, exp: iat + 300 };
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `${IAM}:role/${role}`,
    RoleSessionName: sub,
    DurationSeconds: '900',
    WebIdentityToken: await provider.token(claims),
  });
  const text = await (await fetch(site.server().endpoint, { method: 'POST', body })).text();
  assert.equal(element(text, 'Code'), '', text);
  return { credentials: credentialsIn(text) };
}

/** Returns the conditions under which `who-can` lists a principal, or undefined if it does not. */
async function listed(Subject: string, principal: string): Promise<string | undefined> {
  const question = { Action: 'ec2:AttachVolume', Subject };
  const { Access } = await site.operator<ListAccessResponse>('ListAccess', question);
  return Access.find(({ Principal }) => Principal === `${IAM}:${principal}`)?.Conditions.join();
}

/**
 * Waits until `who-can` lists exactly these principals with suspended keys, which cannot resume.
 * `working` are those that have another key.
 */
const listsAsWaiting = (Subject: string, names: readonly string[], working: readonly string[] = []) =>
  waitForSuccess(
    'the host to confirm the suspensions',
    async () => {
      const question = { Action: 'ec2:AttachVolume', Subject };
      const { WaitingKeys } = await site.operator<ListAccessResponse>('ListAccess', question);
      assert.deepEqual(
        WaitingKeys,
        names.map((name) => ({
          Principal: `${IAM}:${name}`,
          CanResume: false,
          HasWorkingKey: working.includes(name),
        })),
      );
    },
    IN_TIME,
  );

/** Resolves once the server has had the time to act on all earlier changes. */
async function checked(name: string): Promise<void> {
  const key = await connection(await attached(), await site.newUser(name));
  await deletePolicy(name);
  await stops(key);
}

let ofDeletedUser: Connection;
let suspended: Connection;

describe('a change of access', { concurrency: true }, () => {
  test('deleting a user closes its connections, and who-can lists the user until then', async () => {
    const volume = await attached();
    const user = await site.newUser('leaver');
    const owners = await connection(volume);
    ofDeletedUser = await connection(volume, user);
    using kept = await NbdClient.open(owners);
    using ended = await NbdClient.open(ofDeletedUser);
    await deleteUser('leaver', user);
    const conditions = await listed(volume, 'user/leaver');
    if (await opens(ofDeletedUser)) assert.match(conditions ?? '', /connection key/);
    // A new user with the same name does not keep the key alive.
    await site.newUser('leaver');
    await stops(ofDeletedUser);
    await assert.rejects(ended.read(0, 1), /closed/);
    await kept.read(0, 1);
    assert.ok(await isRevoked(volume, ofDeletedUser));
    await deletePolicy('leaver');
    await waitFor('who-can to omit the user', async () => !(await listed(volume, 'user/leaver')), IN_TIME);
  });

  test('each access key has its own connection key, also for the root user', async () => {
    const volume = await attached();
    const first = await site.newUser('rotating');
    const [second, root] = await Array.fromAsync([{ UserName: 'rotating' }, {}], async (input) => ({
      credentials: credentialsIn(await iam('CreateAccessKey', input)),
    }));
    const [old, current] = [await connection(volume, first), await connection(volume, second)];
    const [oldRoot, currentRoot] = [await connection(volume, root), await connection(volume)];
    assert.deepEqual(await connection(volume, first), old);
    await iam('DeleteAccessKey', { UserName: 'rotating', AccessKeyId: keyIdOf(first) });
    await iam('DeleteAccessKey', { AccessKeyId: keyIdOf(root ?? {}) });
    await Promise.all([stops(old), stops(oldRoot)]);
    assert.ok((await opens(current)) && (await opens(currentRoot)));
    const holders = ['user/rotating', 'root'];
    await listsAsWaiting(volume, holders, holders);
    assert.deepEqual(await connection(volume, second, old.identity), current);
    assert.ok(!(await isRevoked(volume, oldRoot)) && !(await opens(old)));

    // Deleting the user still revokes a key that is waiting.
    await deleteUser('rotating', second ?? assert.fail());
    await waitFor('the revocation', () => isRevoked(volume, old), IN_TIME);
  });

  test('a deactivated access key suspends the key, which resumes even under a disabled KMS key', async () => {
    const KeyId = await site.newKey();
    const volume = await attached({ Encrypted: true, KmsKeyId: KeyId });
    const user = await site.newUser('paused');
    const key = await connection(volume, user);
    using kept = await NbdClient.open(await connection(volume));
    await site.kms('DisableKey', { KeyId });
    const update = (Status: string) =>
      iam('UpdateAccessKey', { UserName: 'paused', AccessKeyId: keyIdOf(user), Status });
    await update('Inactive');
    await stops(key);
    await update('Active');
    await resumes(key);
    await kept.read(0, 1);
  });

  test('a deleted policy suspends the key, and the report says so', async () => {
    const volume = await attached();
    suspended = await connection(volume, await site.newUser('replaced'));
    using open = await NbdClient.open(suspended);
    await deletePolicy('replaced');
    const question = { Who: `${IAM}:user/replaced`, Subject: volume };
    const ask = () => site.operator<{ Because: string; Notes: string[] }>('AskCustody', question);
    const [{ Because }, conditions] = [await ask(), await listed(volume, 'user/replaced')];
    if (await opens(suspended))
      for (const text of [Because, conditions ?? '']) assert.match(text, /if it kept the connection key/);
    await stops(suspended);
    await assert.rejects(open.read(0, 1), /closed/);
    assert.ok(!(await isRevoked(volume, suspended)));
    await waitFor('who-can to omit the user', async () => !(await listed(volume, 'user/replaced')), IN_TIME);
    assert.match((await ask()).Notes.join(), /user\/replaced is suspended. It works again/);
    const { stdout } = await lockholm([
      'policy',
      'who-can',
      'ec2:AttachVolume',
      volume,
      '--data',
      site.server().data,
    ]);
    assert.match(stdout, /user\/replaced is suspended. It works again/);
  });

  for (const [index, [Action, Condition, Resource = '*']] of (
    [
      ['lockholm:GetVolumeConnection', { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } }],
      ['ec2:AttachVolume', { StringEquals: { 'aws:UserAgent': 'agent' } }, 'arn:aws:ec2:*:*:instance/*'],
      ['ec2:AttachVolume', { StringEquals: { 'aws:ResourceTag/team': 'red' } }],
      ['kms:CreateGrant', { StringEquals: { 'kms:ViaService': 'ec2.us-east-1.amazonaws.com' } }],
    ] as const
  ).entries())
    test(`a Deny of ${Action} with ${JSON.stringify(Condition)} suspends the key`, async () => {
      const volume = await attached({ Encrypted: true, KmsKeyId: await site.newKey() });
      const user = await site.newUser(`denied${index}`);
      const key = await connection(volume, { ...user, headers: { 'User-Agent': 'agent' } });
      await site.ec2('CreateTags', { Resources: [volume], Tags: [{ Key: 'team', Value: 'red' }] });
      await putPolicy(`denied${index}`, ALL, { Effect: 'Deny', Action, Condition, Resource });
      await stops(key);
      await putPolicy(`denied${index}`, ALL);
      await resumes(key);
    });

  test('an Allow that depends on the request keeps the key working, also after a rename', async () => {
    const volume = await attached();
    const user = await site.newUser('local');
    const IpAddress = { 'aws:SourceIp': '127.0.0.0/8' };
    const ec2 = { ...ALL, Action: ['ec2:*', 'lockholm:*'], Condition: { IpAddress } };
    await putPolicy('local', ec2, { ...ALL, Action: 'kms:*' });
    using disk = await NbdClient.open(await connection(volume, user));
    await iam('UpdateUser', { UserName: 'local', NewUserName: 'renamed' });
    await checked('control1');
    await disk.read(0, 1);
    const Principal = `${IAM}:user/renamed`;
    succeeded(await site.call('lockholm:RevokeVolumeConnection', { VolumeId: volume, Principal }));
    await assert.rejects(disk.read(0, 1), /closed/);
  });

  test('a permission that expires ends the access', async () => {
    const volume = await attached();
    const key = await connection(volume, await site.newUser('temporary'));
    const until = new Date(Date.now() + 2000).toISOString();
    await putPolicy('temporary', { ...ALL, Condition: { DateLessThan: { 'aws:CurrentTime': until } } });
    await stops(key);
  });

  test('a key of a role ends with the role, and with the user who assumed it', async () => {
    const volume = await attached();
    await Promise.all([createRole('shared'), createRole('deleted')]);
    const [ana, ben] = [await site.newUser('ana'), await site.newUser('ben')];
    const session = await assume('shared', await assume('shared', ana));
    const anas = await connection(volume, session);
    const bens = await connection(volume, await assume('shared', ben));
    const ofRole = await connection(volume, await assume('deleted', ben));
    await deleteUser('ana', ana);
    await iam('DeleteRolePolicy', { RoleName: 'deleted', PolicyName: 'all' });
    await iam('DeleteRole', { RoleName: 'deleted' });
    await Promise.all([stops(anas), stops(ofRole)]);
    assert.ok(await opens(bens));
    assert.match((await request(volume, session)).text, /AccessDenied/);
  });

  test('offboarding an SSO user ends only that user’s key', async () => {
    const volume = await attached();
    await createRole('people', trustOfPeople('cem', 'dora'));
    const cems = await connection(volume, await signIn('cem', 'people'));
    const doras = await connection(volume, await signIn('dora', 'people'));
    const { People } = JSON.parse(succeeded(await site.call('lockholm:ListPeople')));
    const { Id } = People.find(({ Subject }: { Subject: string }) => Subject === 'cem');
    succeeded(await site.call('lockholm:RemovePerson', { Id }));
    await stops(cems);
    assert.ok((await opens(doras)) && (await isRevoked(volume, cems)));
  });
});

test('revoked keys do not count towards the limit, and volume revoke ends all keys of a principal', async () => {
  const VolumeId = await attached();
  await createRole('many');
  const user = await site.newUser('many');
  const keys = await Array.fromAsync({ length: 100 }, async () =>
    connection(VolumeId, await assume('many', user)),
  );
  assert.match((await request(VolumeId)).text, /LimitExceeded/);
  succeeded(await site.call('lockholm:RevokeVolumeConnection', { VolumeId, Principal: `${IAM}:role/many` }));
  for (const key of [keys[0], keys[99]]) assert.ok(!(await opens(key ?? assert.fail())));
  const next = await connection(VolumeId);
  assert.ok((await opens(next)) && keys.every(({ identity }) => identity !== next.identity));
});

test('after a restart, ended keys stay ended, and a suspended key can resume', async () => {
  await site.use('data');
  const control = await connection(await attached());
  await checked('control2');
  assert.deepEqual(await Array.fromAsync([control, ofDeletedUser, suspended], opens), [true, false, false]);
  await putPolicy('replaced', ALL);
  await resumes(suspended);
});

test('a key waits once its session has ended, until a client replaces it', async () => {
  // The shortest session lasts 15 minutes, and a client's clock may differ from the server's by as much.
  const MINUTES = 8 * 60_000;
  const restartAt = (offsetMs: number) =>
    site.use('data', undefined, { env: shiftedClock(site.path('clock.cjs'), offsetMs) });
  await restartAt(-MINUTES);
  const [volume, crowded] = [await attached(), await attached()];
  await Promise.all([createRole('jobs'), createRole('guests', trustOfPeople('eva'))]);
  const [user, rotated] = [await site.newUser('staying'), await site.newUser('rotated')];
  const session = await assume('jobs', user);
  const token = await site.call('sts:GetSessionToken', { DurationSeconds: 900 }, user);
  const ofRole = await connection(volume, session);
  const keys = [
    ofRole,
    await connection(volume, await signIn('eva', 'guests', Date.now() - MINUTES)),
    await connection(volume, { credentials: credentialsIn(succeeded(token)) }),
    await connection(volume, await assume('jobs', rotated)),
  ];
  const paused = await connection(crowded, await site.newUser('resumable'));
  const [oldest, next, third, replaced] = await Array.fromAsync({ length: 98 }, async () =>
    connection(crowded, await assume('jobs', user)),
  );
  assert.ok(oldest && next && third && replaced);
  await connection(crowded, await assume('jobs', user), replaced.identity);
  // A session outlasts the access key that obtained it.
  await iam('DeleteAccessKey', { UserName: 'rotated', AccessKeyId: keyIdOf(rotated) });
  await deletePolicy('resumable');
  await checked('control3');
  assert.deepEqual(await Array.fromAsync(keys, opens), [true, true, true, true]);

  await restartAt(MINUTES);
  assert.match((await request(volume, session)).text, /Expired/);
  await Promise.all(keys.map(stops));
  await listsAsWaiting(volume, ['role/jobs', 'user/staying', 'role/guests', 'user/rotated']);
  const question = { Who: `${IAM}:role/guests`, Subject: volume };
  const { Notes } = await site.operator<{ Notes: string[] }>('AskCustody', question);
  assert.match(Notes.join(), /is suspended, and never works again/);

  await connection(volume, user);
  await listsAsWaiting(
    volume,
    ['role/jobs', 'user/staying', 'role/guests', 'user/rotated'],
    ['user/staying'],
  );

  // Two clients can share a key, and each can replace it, whatever was issued in between.
  const replace = async (id: string, key: Connection) =>
    connection(id, await assume('jobs', user), key.identity);
  const renewed = await replace(volume, ofRole);
  await replace(volume, renewed);
  assert.ok((await opens(await replace(volume, ofRole))) && !(await opens(ofRole)));

  // At the limit, a replaced key makes room first. Then the oldest does, unless it can resume or is named.
  const isEvicted = async ({ identity }: Connection) =>
    /IncorrectState/.test((await request(crowded, user, identity)).text);
  await connection(crowded, user);
  const old = [paused, oldest, next, third, replaced];
  assert.deepEqual(await Array.fromAsync(old, isEvicted), [false, false, false, false, true]);
  await replace(crowded, oldest);
  assert.deepEqual(await Array.fromAsync(old, isEvicted), [false, false, true, false, true]);

  const ofUser = await connection(volume, user);
  await site.operator('RevokeSessions');
  await stops(renewed);
  assert.ok((await opens(ofUser)) && (await opens(await replace(volume, renewed))));
});
