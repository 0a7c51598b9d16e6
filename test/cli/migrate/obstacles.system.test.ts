/** `lockholm migrate` names a way past each of these obstacles, and that way works. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { accepting, allow, newAccount, policy, servers, signIn } from './two-accounts.ts';

test('an archived old version is skipped only on request, and a public bucket gets a command', async (t) => {
  const { to, migrate, cutOver } = await newAccount('200000000001');
  const Bucket = 'website';
  const version = (key: string, id: string, storageClass: string) =>
    `<Version><Key>${key}</Key><VersionId>${id}</VersionId><LastModified>2020-01-01T00:00:00Z</LastModified>` +
    `<Size>2</Size><StorageClass>${storageClass}</StorageClass></Version>`;
  const versions = [
    version('a', 'v3', 'STANDARD'),
    version('a', 'v2', 'GLACIER'),
    version('a', 'v1', 'STANDARD'),
  ];
  // The SDK gives up after five attempts.
  let outages = 5;
  function answer({ pathname, searchParams: query }: URL): readonly [number, string] {
    const names = [...query.keys()].filter((name) => name !== 'x-id').join();
    if (pathname === '/' && query.has('max-buckets')) {
      if (outages-- > 0) return [503, '<Error><Code>ServiceUnavailable</Code></Error>'];
      const buckets = [Bucket, 'restricted'].map(
        (name) => `<Bucket><Name>${name}</Name><BucketRegion>us-east-1</BucketRegion></Bucket>`,
      );
      return [200, `<ListAllMyBucketsResult><Buckets>${buckets.join('')}</Buckets></ListAllMyBucketsResult>`];
    }
    const [, bucket] = pathname.split('/');
    if (query.has('versions'))
      return [200, `<ListVersionsResult>${bucket === Bucket ? versions.join('') : ''}</ListVersionsResult>`];
    if (names === 'policy')
      return [200, policy(allow('s3:GetObject', { Principal: '*', Resource: `arn:aws:s3:::${bucket}/*` }))];
    if (names === 'publicAccessBlock' && bucket === 'restricted') {
      const settings =
        '<BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets>';
      return [200, `<PublicAccessBlockConfiguration>${settings}</PublicAccessBlockConfiguration>`];
    }
    if (names === 'versioning')
      return [200, '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'];
    if (names !== 'versionId') return [501, '<Error><Code>NotImplemented</Code></Error>'];
    const id = query.get('versionId') ?? '';
    return id === 'v2' ? [403, '<Error><Code>InvalidObjectState</Code></Error>'] : [200, id];
  }
  const store = createServer(({ url = '' }, response) => {
    const target = new URL(url, 'http://store');
    const [status, body] = answer(target);
    const versionId = target.searchParams.get('versionId');
    if (versionId !== null) response.setHeader('x-amz-version-id', versionId);
    response.writeHead(status, { 'x-amz-request-id': '1' }).end(body);
  });
  await once(store.listen(0, '127.0.0.1'), 'listening');
  t.after(() => store.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(store.address() as AddressInfo).port}`;
  signIn({ endpoint }, 'store', { AccessKeyId: 'store-user', SecretAccessKey: 'store-secret' });
  const flags = ['--from', 'store', '--only', 'arn:aws:s3:::website'];
  const read = async () => (await to.s3.getObject({ Bucket, Key: 'a' })).Body?.transformToString();

  const first = await migrate(3, ['--from', 'store']);
  assert.deepEqual([first.subjects('archived'), first.copied.versions], [['s3://website/a'], 1]);
  assert.deepEqual(
    first.decisions.map(({ subject }) => subject),
    ['arn:aws:s3:::website#archived'],
  );
  const blocked = await cutOver(3, ['--from', 'store', ...accepting(first)]);
  // The other bucket is not public at the source, so no command may make it public here.
  assert.match(blocked.subjects('not-written')?.[0] ?? '', /^arn:aws:s3:::restricted#policy/);
  assert.deepEqual(blocked.problems.find(({ cause }) => cause === 'public-blocked')?.commands, [
    `aws s3api put-public-access-block --profile to-200000000001 --endpoint-url ${servers[1].endpoint} --bucket website ` +
      '--public-access-block-configuration BlockPublicAcls=true,IgnorePublicAcls=true',
  ]);

  // The answer is remembered, but never covers a current version. The failed cutover has not ended the
  // mirror.
  versions.push(version('b', 'v2', 'GLACIER'));
  const later = await migrate(3, flags);
  const incomplete = later.problems.filter(({ isIncomplete }) => isIncomplete);
  assert.deepEqual([...new Set(incomplete.flatMap(({ subjects }) => subjects))], ['s3://website/b']);
  assert.deepEqual([later.decisions, later.subjects('archived-skipped')], [[], ['s3://website/a']]);

  versions.splice(-1, 1, version('b', 'v1', 'STANDARD'));
  const PublicAccessBlockConfiguration = { BlockPublicAcls: true, IgnorePublicAcls: true };
  await to.s3.putPublicAccessBlock({ Bucket, PublicAccessBlockConfiguration });
  assert.equal((await cutOver(0, flags)).copied.versions, 1);
  assert.equal(await read(), 'v3');
  assert.equal((await fetch(`${servers[1].endpoint}/website/a`)).status, 200);
});

test("objects under another account's key need --keep-account, and a denied Region needs --region", async () => {
  const [owner, user] = [await newAccount('200000000002'), await newAccount('200000000003')];
  const Policy = policy(allow('kms:*', { Principal: { AWS: [owner.arn('root'), user.arn('root')] } }));
  const SSEKMSKeyId = (await owner.from.kms.createKey({ Policy })).KeyMetadata?.Arn;
  const object = { Bucket: 'shared-key', Key: 'a' };
  await user.from.s3.createBucket({ Bucket: object.Bucket });
  await user.from.s3.putObject({ ...object, Body: 'a', ServerSideEncryption: 'aws:kms', SSEKMSKeyId });
  const Condition = { StringEquals: { 'aws:RequestedRegion': 'eu-west-1' } };
  const PolicyDocument = policy(allow('kms:*', { Effect: 'Deny', Condition }));
  await user.from.iam.putUserPolicy({ UserName: 'administrator', PolicyName: 'regions', PolicyDocument });
  await owner.cutOver(0, ['--keep-account', '200000000003']);

  const flags = ['--except', 'kind:iam-*'];
  const first = await user.migrate(3, [...flags, '--region', 'eu-west-1']);
  assert.deepEqual(first.subjects('key-missing'), ['s3://shared-key/a']);
  assert.match(first.subjects('region-unreadable')?.[0] ?? '', /^keys in eu-west-1 /);
  await user.migrate(0, [...flags, '--keep-account', '200000000002']);
  assert.equal((await user.to.s3.headObject(object)).SSEKMSKeyId, SSEKMSKeyId);
});
