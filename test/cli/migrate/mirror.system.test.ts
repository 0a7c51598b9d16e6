/**
 * A live account is mirrored and cut over. A seed chooses the changes at the source, and when runs are
 * killed.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { lockholm } from '../../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { startFaultyProxy } from '../../support/faulty-proxy.ts';
import { describeBucket, CHANGED_KEYS as KEYS, lockholmOf, objectChanges } from '../../support/migration.ts';
import { rounds, seeded } from '../../support/random.ts';
import { accepting, allow, env, newAccount, policy, servers, signIn } from './two-accounts.ts';

const ROUNDS = rounds(3);
const BUCKETS = ['live-plain', 'live-versioned'];
const USERS = ['ann', 'bob'];
const CONTRACTORS = ['cat', 'dan'];

/** Runs the command, and kills it at the first request for which `isLast` holds. That request fails. */
async function runKilled(
  id: string,
  flags: readonly string[],
  isLast: (method: string, url: string) => boolean,
) {
  const proxy = await startFaultyProxy(servers[1].endpoint);
  const line = `migrate --from from-${id} --profile to-${id} --region us-east-1 --yes --endpoint-url ${proxy.endpoint}`;
  const child = spawn(process.execPath, [lockholmMain, ...line.split(' '), ...flags], {
    env: { ...programEnvironment, ...env },
    stdio: 'ignore',
  });
  proxy.choose = ({ method = '', url = '' }) =>
    isLast(method, url) && child.kill('SIGKILL') ? 'fail' : undefined;
  await once(child, 'exit');
  await proxy.stop();
}

test('after random changes and killed runs, both sides have the same data and decisions', async () => {
  const random = seeded('mirror');
  const { below, pick } = random;
  const id = '300000000001';
  const { from, to, migrate, cutOver, arn } = await newAccount(id);
  const KeyId = (await from.kms.createKey({})).KeyMetadata?.Arn;
  // The users may read objects, unless those are under the second key.
  const onlyAdministrator = policy(allow('kms:*', { Principal: { AWS: arn('user/administrator') } }));
  const strictKey = (await from.kms.createKey({ Policy: onlyAdministrator })).KeyMetadata?.Arn;
  for (const UserName of [...USERS, ...CONTRACTORS]) {
    await from.iam.createUser({ UserName });
    await from.iam.putUserPolicy({
      UserName,
      PolicyName: 'p',
      PolicyDocument: policy(allow('s3:GetObject')),
    });
  }
  for (const Bucket of BUCKETS) await from.s3.createBucket({ Bucket });
  await from.s3.putBucketVersioning({
    Bucket: 'live-versioned',
    VersioningConfiguration: { Status: 'Enabled' },
  });

  async function changeEncryption(Bucket: string, KMSKeyArn: string | undefined) {
    const { Versions = [] } = await from.s3.listObjectVersions({ Bucket });
    if (Versions.length === 0) return;
    const { Key, VersionId } = pick(Versions);
    const SSEKMS = { KMSKeyArn, BucketKeyEnabled: below(2) === 0 };
    await from.s3.updateObjectEncryption({ Bucket, Key, VersionId, ObjectEncryption: { SSEKMS } });
  }
  const changes: readonly (() => Promise<unknown>)[] = [
    ...objectChanges(from.s3, random, BUCKETS, KeyId),
    () => changeEncryption(pick(BUCKETS), pick([KeyId, strictKey])),
    () => {
      const statement = allow(pick(['s3:*', 'kms:*', '*']), { Effect: pick(['Allow', 'Allow', 'Deny']) });
      return from.iam.putUserPolicy({
        UserName: pick(USERS),
        PolicyName: 'p',
        PolicyDocument: policy(statement),
      });
    },
    () => {
      const Bucket = pick(BUCKETS);
      const statement = allow('s3:GetObject', {
        Effect: pick(['Allow', 'Deny']),
        Principal: { AWS: arn(`user/${pick(USERS)}`) },
        Resource: `arn:aws:s3:::${Bucket}/*`,
        Condition: { StringNotEquals: { 's3:ExistingObjectTag/scan': 'clean' } },
      });
      return from.s3.putBucketPolicy({ Bucket, Policy: policy(statement) });
    },
    () => {
      const Policy = policy(
        allow('kms:*', { Principal: { AWS: arn('root') } }),
        allow('kms:*', { Effect: pick(['Allow', 'Deny']), Principal: { AWS: arn(`user/${pick(USERS)}`) } }),
      );
      return from.kms.putKeyPolicy({ KeyId, Policy });
    },
  ];
  const change = async (count: number) => {
    for (let i = 0; i < count; i++) await pick(changes)();
  };

  /** Runs the command to its end. Only the loss of most of a bucket may need a decision. */
  async function finish(flags: readonly string[]) {
    const first = await migrate(undefined, flags);
    for (const { subject } of first.decisions) assert.match(subject, /#deletions$/);
    if (first.code !== 0) await migrate(0, [...flags, ...accepting(first)]);
  }

  await change(15);
  for (let round = 0; round < ROUNDS; round++) {
    let writes = 1 + below(8);
    if (round % 2 === 0)
      await runKilled(id, [], (method) => ['PUT', 'DELETE'].includes(method) && --writes === 0);
    else
      await finish(['--except', pick([arn(`user/${pick(CONTRACTORS)}`), `arn:aws:s3:::${pick(BUCKETS)}`])]);
    await change(12);
  }
  await finish(['--compare-details']);
  const assertSameData = async () => {
    for (const bucket of BUCKETS)
      assert.deepEqual(await describeBucket(to.s3, bucket), await describeBucket(from.s3, bucket));
  };
  await assertSameData();
  const signInAll = (side: typeof from, server: 0 | 1) =>
    Promise.all(
      USERS.map(async (UserName) =>
        signIn(
          servers[server],
          `${UserName}-${server}`,
          (await side.iam.createAccessKey({ UserName })).AccessKey,
        ),
      ),
    );
  const [there, here] = [await signInAll(from, 0), await signInAll(to, 1)];
  const decisionsOf = (users: typeof here) =>
    Promise.all(
      users
        .flatMap(({ s3, kms }): Promise<unknown>[] => [
          kms.generateDataKey({ KeyId, KeySpec: 'AES_256' }),
          ...BUCKETS.flatMap((Bucket) =>
            KEYS.map((Key) => s3.getObject({ Bucket, Key }).then(({ Body }) => Body?.transformToString())),
          ),
        ])
        .map((call) => call.then(() => 'allowed').catch((error: Error) => error.name)),
    );
  for (const decision of await decisionsOf(here)) assert.match(decision, /^AccessDenied/);

  for (const bucket of BUCKETS) await changeEncryption(bucket, strictKey);
  const UserName = pick(CONTRACTORS);
  await from.iam.deleteUserPolicy({ UserName, PolicyName: 'p' });
  const narrowed = ['--except', arn(`user/${UserName}`)];
  const asked = await cutOver(3, [...narrowed, '--plan']);
  const flags = [...narrowed, ...accepting(asked)];
  await runKilled(id, ['--cutover', ...flags], (method, url) => method !== 'GET' && url.includes('?policy'));
  await cutOver(0, flags);
  await assertSameData();
  await assert.rejects(to.iam.getUser({ UserName }), { name: 'NoSuchEntityException' });
  assert.deepEqual(await decisionsOf(here), await decisionsOf(there));
});

test('a large loss needs a decision, and records of another version stop the run', async () => {
  const id = '300000000002';
  const { from, to, migrate, cutOver } = await newAccount(id);
  const buckets = ['emptied', 'thinned'];
  for (const Bucket of buckets) {
    await from.s3.createBucket({ Bucket });
    for (const Key of KEYS) await from.s3.putObject({ Bucket, Key, Body: Key });
  }
  await migrate(0);
  for (const Bucket of buckets) await from.s3.deleteObject({ Bucket, Key: 'a' });
  await from.s3.deleteObject({ Bucket: 'emptied', Key: 'b' });
  const counts = () =>
    Promise.all(buckets.map(async (Bucket) => (await to.s3.listObjectsV2({ Bucket })).KeyCount));

  const call = lockholmOf({ endpoint: servers[1].endpoint, credentials: await to.s3.config.credentials() });
  const [Source, Name] = [new URL(servers[0].endpoint).host, `${id} arn:aws:s3:::thinned`];
  const list = async () => (await call('ListMigrationRecords', { Source })).Records;
  const current = (await list()).find((each) => each.Name === Name)?.Value ?? '';
  for (const [version, message] of [
    [undefined, /thinned was written by a development version.*Nothing was changed/],
    [2, /thinned is from a newer version/],
  ] as const) {
    const Value = JSON.stringify({ ...JSON.parse(current), version });
    await call('PutMigrationRecord', { Source, Name, Value, Expected: current });
    const before = await list();
    const line = `migrate --from from-${id} --profile to-${id} --region us-east-1 --yes`;
    const { code, stderr } = await lockholm(line.split(' '), { env });
    assert.match(stderr, message);
    assert.deepEqual([code, await list(), await counts()], [1, before, [3, 3]]);
    await call('PutMigrationRecord', { Source, Name, Value: current, Expected: Value });
  }

  const undecided = await cutOver(3);
  assert.deepEqual(undecided.plan.deletions, { 'arn:aws:s3:::emptied': 2, 'arn:aws:s3:::thinned': 1 });
  assert.deepEqual([undecided.decisions.length, undecided.opened], [1, []]);
  assert.deepEqual(await counts(), [3, 2]);
  const accepted = await cutOver(0, accepting(undecided));
  assert.equal(accepted.opened.length, 2);
  assert.deepEqual(await counts(), [1, 2]);
});

test('new copies neither change nor settle the decision about a deletion', async () => {
  const { from, migrate } = await newAccount('300000000009');
  const Bucket = 'replaced';
  const replace = async (deleted: readonly string[], added: readonly string[]) => {
    for (const Key of deleted) await from.s3.deleteObject({ Bucket, Key });
    for (const Key of added) await from.s3.putObject({ Bucket, Key, Body: Key });
  };
  await from.s3.createBucket({ Bucket });
  await replace([], ['a', 'b']);
  await migrate(0);
  await replace(['a', 'b'], ['c', 'd', 'e']);
  const first = await migrate(3);
  assert.deepEqual((await migrate(3, ['--plan'])).decisions, first.decisions);
  assert.equal((await migrate(0, accepting(first))).deleted, 2);

  // The answer does not cover other versions, even if their number is the same.
  await replace(['c', 'd'], []);
  assert.equal((await migrate(3, accepting(first))).deleted, 0);
});

test('a bucket that another user has created, or that mirrors another account, is not the mirror', async () => {
  const id = '300000000004';
  const [{ from, to, migrate, arn }, other] = [await newAccount(id), await newAccount('300000000005')];
  const Bucket = 'contested';
  await from.s3.createBucket({ Bucket });
  await from.s3.putObject({ Bucket, Key: 'a', Body: 'a' });

  // A run is killed just before it creates the bucket, and a user then takes the name.
  await runKilled(id, [], (method, url) => method === 'PUT' && url.startsWith(`/${Bucket}`));
  await to.s3.createBucket({ Bucket });
  const readers = { Principal: { AWS: arn('root') }, Resource: `arn:aws:s3:::${Bucket}/*` };
  await to.s3.putBucketPolicy({ Bucket, Policy: policy(allow('s3:GetObject', readers)) });
  const { decisions } = await migrate(1);
  assert.deepEqual(
    decisions.map(({ subject }) => subject),
    [`arn:aws:s3:::${Bucket}`],
  );
  await to.s3.deleteBucket({ Bucket });
  await migrate(0);

  await from.s3.deleteObject({ Bucket, Key: 'a' });
  await from.s3.deleteBucket({ Bucket });
  await other.from.s3.createBucket({ Bucket });
  const { stderr } = await migrate(1, ['--from', 'from-300000000005']);
  assert.match(stderr, /contested was copied from account 300000000004/);
});

test('a cutover resumes if it was killed just after it set a policy that denies the migrating user', async () => {
  const id = '300000000003';
  const { from, to, cutOver } = await newAccount(id);
  const Bucket = 'locks-out';
  await to.iam.tagUser({ UserName: 'administrator', Tags: [{ Key: 'side', Value: 'here' }] });
  await from.s3.createBucket({ Bucket });
  const Condition = { StringEquals: { 'aws:PrincipalTag/side': 'here' } };
  const deny = { Effect: 'Deny', Principal: '*', Resource: `arn:aws:s3:::${Bucket}`, Condition };
  await from.s3.putBucketPolicy({ Bucket, Policy: policy(allow('s3:*', deny)) });
  const flags = ['--except', 'kind:iam-*'];

  // The first of the two policies is the interim one.
  let policies = 0;
  await runKilled(id, ['--cutover', ...flags], (method, url) => {
    if (policies === 2) return true;
    if (method === 'PUT' && url.includes('?policy')) policies++;
    return false;
  });
  await assert.rejects(to.s3.getBucketPolicy({ Bucket }), { name: 'AccessDenied' });
  const { subjects } = await cutOver(3, flags);
  assert.deepEqual(subjects('cut-over'), [`arn:aws:s3:::${Bucket}`]);
  assert.deepEqual(subjects('unchecked-after-cutover'), [`s3://${Bucket}`]);
  await cutOver(0, [...flags, '--except', `arn:aws:s3:::${Bucket}`]);
});

test('a resumed cutover reports every difference in an open bucket, and does not write to it', async () => {
  const id = '300000000007';
  const { from, to, cutOver } = await newAccount(id);
  const Bucket = 'opened-first';
  await from.s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  await from.s3.createBucket({ Bucket: 'opened-second' });
  const Filter = { Tag: { Key: 'expires', Value: 'yes' } };
  const Rules = [{ ID: 'tagged', Status: 'Enabled' as const, Filter, Expiration: { Days: 9 } }];
  await from.s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } });
  const changed = ['erased', 'held', 'hidden', 'tagged'];
  for (const Key of [...changed, 'same']) await from.s3.putObject({ Bucket, Key, Body: Key });
  await runKilled(
    id,
    ['--cutover'],
    (method, url) => method === 'DELETE' && /opened-second.*policy/.test(url),
  );
  const before = await describeBucket(to.s3, Bucket);

  const { VersionId } = await from.s3.headObject({ Bucket, Key: 'erased' });
  await from.s3.deleteObject({ Bucket, Key: 'erased', VersionId });
  await from.s3.putObjectLegalHold({ Bucket, Key: 'held', LegalHold: { Status: 'ON' } });
  await from.s3.deleteObject({ Bucket, Key: 'hidden' });
  await from.s3.putObjectTagging({ Bucket, Key: 'tagged', Tagging: { TagSet: [Filter.Tag] } });
  const { opened, subjects } = await cutOver(3);
  assert.deepEqual(opened, ['arn:aws:s3:::opened-second']);
  assert.deepEqual(
    subjects('differs-after-cutover')?.toSorted(),
    changed.map((key) => `s3://${Bucket}/${key}`),
  );
  assert.deepEqual(await describeBucket(to.s3, Bucket), before);
});

test('a bucket waits for a key that is not selected, but not for one that the source has deleted', async () => {
  const id = '300000000008';
  const { from, to, migrate, cutOver } = await newAccount(id);
  const object = { Bucket: 'changed-keys', Key: 'a' };
  const KeyId = (await from.kms.createKey({})).KeyMetadata?.Arn ?? '';
  await from.s3.createBucket({ Bucket: object.Bucket });
  await from.s3.putObject({ ...object, Body: 'a', ServerSideEncryption: 'aws:kms', SSEKMSKeyId: KeyId });
  assert.equal((await migrate(0)).subjects('credentials'), undefined);

  // A deletion takes seven days, so a key that exists only here gets the records of the copied key.
  const deleted = (await to.kms.createKey({})).KeyMetadata?.Arn ?? '';
  const lockholm = lockholmOf({
    endpoint: servers[1].endpoint,
    credentials: await to.s3.config.credentials(),
  });
  const Source = new URL(servers[0].endpoint).host;
  for (const { Name, Value } of (await lockholm('ListMigrationRecords', { Source })).Records)
    if (Name.endsWith(KeyId))
      await lockholm('PutMigrationRecord', { Source, Name: Name.replace(KeyId, deleted), Value });
  // The copy must leave the deleted key before the run disables that key.
  await to.s3.updateObjectEncryption({ ...object, ObjectEncryption: { SSEKMS: { KMSKeyArn: deleted } } });
  await migrate(0);
  assert.equal((await to.s3.headObject(object)).SSEKMSKeyId, KeyId);
  await from.s3.putObjectTagging({ ...object, Tagging: { TagSet: [{ Key: 'paid', Value: 'yes' }] } });

  const waiting = await cutOver(3, ['--except', KeyId, '--compare-details']);
  assert.deepEqual(waiting.subjects('key-not-selected'), [`arn:aws:s3:::${object.Bucket}: ${KeyId}`]);
  assert.equal(waiting.updated, 1);
  assert.deepEqual((await cutOver(0)).opened, [`arn:aws:s3:::${object.Bucket}`, KeyId]);
  assert.equal((await to.kms.describeKey({ KeyId: deleted })).KeyMetadata?.KeyState, 'Disabled');
});

test('a bucket or key that cannot be closed again receives no objects', async () => {
  const { from, to, migrate, arn } = await newAccount('300000000006');
  const KeyId = (await from.kms.createKey({})).KeyMetadata?.Arn;
  const buckets = ['stuck-open', 'open-key', 'closed-again'];
  for (const Bucket of buckets) await from.s3.createBucket({ Bucket });
  await migrate(0);

  const deny = { Effect: 'Deny', Principal: '*' };
  const stuck = allow('s3:PutBucketPolicy', { ...deny, Resource: 'arn:aws:s3:::stuck-open' });
  await to.s3.putBucketPolicy({ Bucket: 'stuck-open', Policy: policy(stuck) });
  await to.s3.deleteBucketPolicy({ Bucket: 'closed-again' });
  const Policy = policy(allow('kms:*', { Principal: { AWS: arn('root') } }), allow('kms:PutKeyPolicy', deny));
  await to.kms.putKeyPolicy({ KeyId, Policy, BypassPolicyLockoutSafetyCheck: true });
  for (const Bucket of buckets) {
    const encryption =
      Bucket === 'open-key' && ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId: KeyId } as const);
    await from.s3.putObject({ Bucket, Key: 'a', Body: 'a', ...encryption });
  }
  await migrate(3);
  const counts = buckets.map(async (Bucket) => (await to.s3.listObjectsV2({ Bucket })).KeyCount);
  assert.deepEqual(await Promise.all(counts), [0, 0, 1]);
});
