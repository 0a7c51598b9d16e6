/**
 * A live account is mirrored and cut over. A seed chooses the changes at the source, and when runs are
 * killed.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { startFaultyProxy } from '../../support/faulty-proxy.ts';
import { describeBucket, lockholmOf } from '../../support/migration.ts';
import { rounds, seeded } from '../../support/random.ts';
import { accepting, allow, env, newAccount, policy, servers, signIn } from './two-accounts.ts';

const ROUNDS = rounds(3);
const BUCKETS = ['live-plain', 'live-versioned'];
const KEYS = ['a', 'b', 'c'];
const USERS = ['ann', 'bob'];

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
  const { below, pick } = seeded('mirror');
  const id = '300000000001';
  const { from, to, migrate, cutOver, arn } = await newAccount(id);
  const KeyId = (await from.kms.createKey({})).KeyMetadata?.Arn;
  for (const UserName of USERS) await from.iam.createUser({ UserName });
  for (const Bucket of BUCKETS) await from.s3.createBucket({ Bucket });
  await from.s3.putBucketVersioning({
    Bucket: 'live-versioned',
    VersioningConfiguration: { Status: 'Enabled' },
  });

  const object = () => ({ Bucket: pick(BUCKETS), Key: pick(KEYS) });
  const pickVersion = async (withMarkers: boolean) => {
    const Bucket = pick(BUCKETS);
    const { Versions = [], DeleteMarkers = [] } = await from.s3.listObjectVersions({ Bucket });
    const all = [...Versions, ...(withMarkers ? DeleteMarkers : [])];
    const version = all.length === 0 ? undefined : pick(all);
    return version && { Bucket, Key: version.Key, VersionId: version.VersionId };
  };
  const write = () => {
    const encryption = below(2) === 0 && ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId: KeyId } as const);
    return from.s3.putObject({ ...object(), Body: `content ${below(1e6)}`, ...encryption });
  };
  const changes: readonly (() => Promise<unknown>)[] = [
    write,
    write,
    write,
    () => from.s3.deleteObject(object()),
    async () => {
      const version = await pickVersion(true);
      if (version) await from.s3.deleteObject(version);
    },
    async () => {
      const version = await pickVersion(false);
      const TagSet = [{ Key: 'scan', Value: pick(['clean', 'infected']) }];
      if (version) await from.s3.putObjectTagging({ ...version, Tagging: { TagSet } });
    },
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
    else await finish([]);
    await change(12);
  }
  await finish(['--compare-details']);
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

  await runKilled(id, ['--cutover'], (method, url) => method !== 'GET' && url.includes('?policy'));
  await cutOver(0);
  for (const bucket of BUCKETS)
    assert.deepEqual(await describeBucket(to.s3, bucket), await describeBucket(from.s3, bucket));
  assert.deepEqual(await decisionsOf(here), await decisionsOf(there));
});

test('a large loss needs a decision, and so does any loss of what 0.5.0 copied into a closed bucket', async () => {
  const { from, to, migrate, cutOver } = await newAccount('300000000002');
  const buckets = ['emptied', 'old-closed', 'old-open'];
  for (const Bucket of buckets) {
    await from.s3.createBucket({ Bucket });
    for (const Key of KEYS) await from.s3.putObject({ Bucket, Key, Body: Key });
  }
  await migrate(0);

  // The records of 0.5.0 differ only in that they lack `isMirror`.
  const lockholm = lockholmOf({
    endpoint: servers[1].endpoint,
    credentials: await to.s3.config.credentials(),
  });
  const Source = new URL(servers[0].endpoint).host;
  for (const { Name, Value: Expected } of (await lockholm('ListMigrationRecords', { Source })).Records) {
    const Value = Expected.replace(',"isMirror":true', '');
    if (Name.includes(':::old-')) await lockholm('PutMigrationRecord', { Source, Name, Value, Expected });
  }
  await to.s3.deleteBucketPolicy({ Bucket: 'old-open' });
  for (const Bucket of buckets) await from.s3.deleteObject({ Bucket, Key: 'a' });
  await from.s3.deleteObject({ Bucket: 'emptied', Key: 'b' });
  const counts = () =>
    Promise.all(buckets.map(async (Bucket) => (await to.s3.listObjectsV2({ Bucket })).KeyCount));

  const undecided = await cutOver(3);
  assert.deepEqual(undecided.plan.deletions, { 'arn:aws:s3:::emptied': 2, 'arn:aws:s3:::old-closed': 1 });
  assert.deepEqual([undecided.decisions.length, undecided.opened], [2, []]);
  assert.deepEqual(undecided.subjects('cut-over'), ['arn:aws:s3:::old-open']);
  assert.deepEqual(await counts(), [3, 3, 3]);
  await cutOver(0, accepting(undecided));
  assert.deepEqual(await counts(), [1, 2, 3]);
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
  assert.deepEqual((await cutOver(0, flags)).subjects('cut-over'), [`arn:aws:s3:::${Bucket}`]);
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
