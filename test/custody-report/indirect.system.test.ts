/** Ways to the data that the subject's own policy does not show. Each test asks, and then reads. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { allow, IAM, type Partners, startPartners, trust, verdictOf } from './partners.ts';

let firm: Partners;
before(async () => {
  firm = await startPartners();
});
after(() => firm.stop());

const s3 = async (...request: Parameters<Partners['s3']>) => succeeded(await firm.s3(...request));
const SSE = 'x-amz-server-side-encryption';
const under = (key: string) => ({ [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: key });
const copy = (from: string, to: string) => s3('PUT', to, { headers: { 'x-amz-copy-source': from } });

async function sharedBucket(name: string, AWS: string, objects = '*', as = {}): Promise<void> {
  const statement = allow('s3:*', `arn:aws:s3:::${name}/${objects}`, { Principal: { AWS } });
  await s3('PUT', `/${name}`, as);
  await s3('PUT', `/${name}?policy`, { ...as, body: policyOf(statement) });
}

async function tenantVerdict(Who: string, Subject: string): Promise<string> {
  return verdictOf(JSON.parse(await firm.must('lockholm:AskCustody', { Who, Subject })));
}

test('a session outlives the access key that obtained it', async () => {
  const { arn, decrypts } = await firm.key();
  const UserName = 'reader';
  const PolicyDocument = policyOf(allow('kms:Decrypt', arn));
  await firm.must('iam:CreateUser', { UserName });
  await firm.must('iam:PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument });
  const role = await firm.role('helpdesk', trust(firm.partner), allow('iam:CreateAccessKey'));
  const credentials = credentialsIn(
    await firm.must('iam:CreateAccessKey', { UserName }, await firm.assume(role, firm.eve)),
  );
  const session = credentialsIn(await firm.must('sts:GetSessionToken', {}, { credentials }));
  await firm.setPolicy('helpdesk', allow('kms:ListKeys'));
  await firm.must('iam:DeleteAccessKey', { UserName, AccessKeyId: credentials.accessKeyId });
  const verdicts = [await firm.verdict('partner', arn), await tenantVerdict(firm.partner, arn)];
  assert.ok(await decrypts({ credentials: session }));
  assert.deepEqual(verdicts, ['Possibly', 'Possibly']);
});

test('present and past readers of the source count as readers of a copy', async () => {
  await sharedBucket('inbox', firm.partner, 'open/*');
  await s3('PUT', '/inbox/open/a', { body: 'secret' });
  await s3('PUT', '/archive');
  await s3('PUT', '/archive/other', { body: 'other' });
  await copy('inbox/open/a', '/archive/a');
  await copy('inbox/open/a', '/inbox/closed/a');
  const verdicts = await Array.fromAsync(['archive/a', 'inbox/closed/a', 'archive/other'], (name) =>
    firm.verdict('partner', `s3://${name}`),
  );
  assert.equal(await s3('GET', '/inbox/open/a', firm.eve), 'secret');
  for (const path of ['/inbox/open/a', '/inbox/closed/a', '/inbox']) await s3('DELETE', path);
  verdicts.push(await firm.verdict('partner', 's3://archive/a'));
  assert.deepEqual(verdicts, ['Possibly', 'Possibly', 'No', 'Not known']);
});

test('a tenant gets no "No" for a copy from a bucket that it cannot see', async () => {
  await sharedBucket('theirs', `${IAM}:root`, '*', firm.eve);
  await s3('PUT', '/theirs/a', { body: 'secret' });
  await s3('PUT', '/ours');
  await copy('theirs/a', '/ours/a');
  const verdicts = [await firm.verdict('partner', 'ours'), await tenantVerdict(firm.partner, 'ours')];
  assert.equal(await s3('GET', '/theirs/a', firm.eve), 'secret');
  assert.deepEqual(verdicts, ['Possibly', 'Not known']);
});

test('present and past readers of a copy count as readers of the original', async () => {
  for (const name of ['/vault', '/staging']) await s3('PUT', name);
  await sharedBucket('outbox', firm.partner);
  await s3('PUT', '/vault/a', { body: 'secret', headers: under((await firm.key()).arn) });
  const verdicts = async () => [
    await firm.verdict('partner', 's3://vault/a'),
    await firm.verdict('US authority', 'vault'),
    await tenantVerdict(firm.partner, 'vault'),
  ];
  await copy('vault/a', '/staging/a');
  assert.deepEqual(await verdicts(), ['No', 'No', 'No']);
  await copy('staging/a', '/outbox/a');
  assert.deepEqual(await verdicts(), ['Not known', 'Not known', 'Not known']);
  assert.match((await firm.ask('partner', 'vault')).Because, /copied to s3:\/\/outbox/);
  assert.equal(await s3('GET', '/outbox/a', firm.eve), 'secret');
  for (const path of ['/outbox/a', '/outbox']) await s3('DELETE', path);
  assert.deepEqual(await verdicts(), ['Not known', 'Not known', 'Not known']);
  assert.equal(await firm.verdict('anybody', 'vault'), 'No');
});

test('a copy to a shared prefix of the same bucket counts, and a copy onto itself does not', async () => {
  await sharedBucket('site', firm.partner, 'open/*');
  await s3('PUT', '/site/a', { body: 'secret', headers: under((await firm.key()).arn) });
  await s3('PUT', '/site/open/other', { body: 'other' });
  await s3('PUT', '/site/a', {
    headers: { 'x-amz-copy-source': 'site/a', ...under((await firm.key()).arn) },
  });
  assert.equal(await firm.verdict('partner', 's3://site/a'), 'No');
  await copy('site/a', '/site/open/a');
  assert.equal(await firm.verdict('partner', 's3://site/a'), 'Not known');
  assert.equal(await s3('GET', '/site/open/a', firm.eve), 'secret');
});

test('a ciphertext can be read under the key that it was re-encrypted to', async () => {
  const { arn } = await firm.key();
  const Policy = policyOf(allow('kms:*', '*', { Principal: { AWS: [firm.partner, `${IAM}:root`] } }));
  const kms = async (name: string, input: object, as = {}) =>
    JSON.parse(await firm.must(`kms:${name}`, input, as));
  const DestinationKeyId = (await kms('CreateKey', { Policy }, firm.eve)).KeyMetadata.Arn;
  const { CiphertextBlob } = await kms('Encrypt', { KeyId: arn, Plaintext: 'eA==' });
  const moved = await kms('ReEncrypt', { CiphertextBlob, DestinationKeyId });
  const verdicts = [await firm.verdict('partner', arn), await tenantVerdict(firm.partner, arn)];
  assert.equal((await kms('Decrypt', { CiphertextBlob: moved.CiphertextBlob }, firm.eve)).Plaintext, 'eA==');
  assert.deepEqual(verdicts, ['Not known', 'Not known']);
});

test('readers of one copy count as readers of another copy of the same source', async () => {
  for (const name of ['/origin', '/twin']) await s3('PUT', name);
  await sharedBucket('open-twin', firm.partner);
  await s3('PUT', '/origin/a', { body: 'secret' });
  for (const to of ['/twin/a', '/open-twin/a']) await copy('origin/a', to);
  assert.equal(await firm.verdict('partner', 'twin'), 'Not known');
  assert.equal(await s3('GET', '/open-twin/a', firm.eve), 'secret');
});

test('a copy can be read where its source was re-encrypted', async () => {
  const Policy = policyOf(allow('kms:*', '*', { Principal: { AWS: [firm.partner, `${IAM}:root`] } }));
  const rewrap = `<ObjectEncryption><SSE-KMS><KMSKeyArn>${(await firm.key({ Policy })).arn}</KMSKeyArn></SSE-KMS></ObjectEncryption>`;
  const changes = {
    recopied: () =>
      s3('PUT', '/recopied/a', { headers: { 'x-amz-copy-source': 'recopied/a', [SSE]: 'AES256' } }),
    rewrapped: () =>
      s3('PUT', '/rewrapped/a?encryption', {
        body: rewrap,
        headers: { 'content-md5': hash('md5', rewrap, 'base64') },
      }),
  };
  for (const [name, change] of Object.entries(changes)) {
    await sharedBucket(name, firm.partner);
    await s3('PUT', `/${name}-copy`);
    await s3('PUT', `/${name}/a`, { body: 'secret', headers: under((await firm.key()).arn) });
    await copy(`${name}/a`, `/${name}-copy/a`);
    const verdicts = [await firm.verdict('partner', `${name}-copy`)];
    await change();
    verdicts.push(await firm.verdict('partner', `${name}-copy`));
    assert.equal(await s3('GET', `/${name}/a`, firm.eve), 'secret');
    assert.deepEqual(verdicts, ['No', 'Not known'], name);
  }
});

test('readers of a copy under another key count as readers of the first key’s data', async () => {
  const { arn } = await firm.key();
  await sharedBucket('export', firm.partner);
  await s3('PUT', '/export/other', { body: 'other' });
  await s3('PUT', '/export/a', { body: 'secret', headers: under(arn) });
  await s3('PUT', '/export/b', { headers: { 'x-amz-copy-source': 'export/a', ...under(arn) } });
  const verdicts = [await firm.verdict('partner', arn)];
  await copy('export/a', '/export/c');
  verdicts.push(await firm.verdict('partner', arn), await tenantVerdict(firm.partner, arn));
  assert.equal(await s3('GET', '/export/c', firm.eve), 'secret');
  assert.deepEqual(verdicts, ['No', 'Not known', 'Not known']);
});

test('a deleted copy counts until it is erased, whatever became of its bucket', async () => {
  const Policy = policyOf(allow('kms:*', '*', { Principal: { AWS: [firm.partner, `${IAM}:root`] } }));
  const shared = under((await firm.key({ Policy })).arn);
  const names = ['emptied', 'deleted', 'recreated', 'aborted'];
  for (const name of names) {
    for (const path of [`/${name}`, `/${name}-source`]) await s3('PUT', path);
    await s3('PUT', `/${name}-source/a`, { body: 'secret' });
    const from = { 'x-amz-copy-source': `${name}-source/a` };
    if (name === 'aborted') {
      const id = element(await s3('POST', `/${name}/a?uploads`, { headers: shared }), 'UploadId');
      await s3('PUT', `/${name}/a?uploadId=${id}&partNumber=1`, { headers: from });
      await s3('DELETE', `/${name}/a?uploadId=${id}`);
    } else {
      await s3('PUT', `/${name}/a`, { headers: { ...from, ...shared } });
      await s3('DELETE', `/${name}/a`);
    }
  }
  for (const path of ['/deleted', '/recreated']) await s3('DELETE', path);
  for (const path of ['/recreated', '/recreated/other']) await s3('PUT', path);
  const verdicts = () => Array.fromAsync(names, (name) => firm.verdict('partner', `${name}-source`));
  assert.deepEqual(await verdicts(), Array(4).fill('Not known'));
  const { code, stderr } = await firm.server.command('admin', 'storage', 'erase');
  assert.equal(code, 0, stderr);
  assert.deepEqual(await verdicts(), Array(4).fill('No'));
});

test('a bucket counts as under the key of a deleted object until that is erased', async () => {
  const Policy = policyOf(allow('kms:*', '*', { Principal: { AWS: [firm.partner, `${IAM}:root`] } }));
  await s3('PUT', '/again');
  await s3('PUT', '/again/a', { body: 'secret', headers: under((await firm.key({ Policy })).arn) });
  await s3('DELETE', '/again/a');
  await s3('PUT', '/again/a', { body: 'secret', headers: under((await firm.key()).arn) });
  assert.equal(await firm.verdict('partner', 'again'), 'Yes');
  assert.equal(await tenantVerdict(firm.partner, 'again'), 'Yes');
  const { code, stderr } = await firm.server.command('admin', 'storage', 'erase');
  assert.equal(code, 0, stderr);
  assert.equal(await firm.verdict('partner', 'again'), 'No');
});

test('an unfinished upload counts for its bucket', async () => {
  await sharedBucket('uploads', firm.partner);
  await s3('PUT', '/uploads/a', { body: 'x', headers: under((await firm.key()).arn) });
  assert.equal(await firm.verdict('partner', 'uploads'), 'No');
  const upload = `/uploads/b?uploadId=${/<UploadId>(\w+)/.exec(await s3('POST', '/uploads/b?uploads'))?.[1]}`;
  await s3('PUT', `${upload}&partNumber=1`, { body: 'secret' });
  const verdict = await firm.verdict('partner', 'uploads');
  const etag = /<ETag>.*<\/ETag>/.exec(await s3('GET', upload, firm.eve))?.[0];
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>${etag}</Part></CompleteMultipartUpload>`;
  await s3('POST', upload, { ...firm.eve, body });
  assert.equal(await s3('GET', '/uploads/b', firm.eve), 'secret');
  assert.equal(verdict, 'Yes');
});

test('an undeclared account that owns the key of an object is an external principal', async () => {
  const { AccountId, AccessKey } = await callUnchecked<{
    AccountId: string;
    AccessKey: { AccessKeyId: string; SecretAccessKey: string };
  }>(firm.server.data, 'CreateAccount', { Name: 'supplier' });
  const as = {
    credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
  };
  const key = JSON.parse(await firm.must('kms:CreateKey', {}, as)).KeyMetadata.Arn;
  await sharedBucket('supplies', AccountId);
  await s3('PUT', '/supplies/a', { ...as, body: 'secret', headers: under(key) });
  const verdict = await firm.verdict('US authority', 'supplies');
  assert.equal(await s3('GET', '/supplies/a', as), 'secret');
  assert.equal(verdict, 'Yes');
});

for (const [index, [pattern, sub = '', expected]] of [
  ['repo:acme*', 'repo:acme-evil/x', 'Possibly'],
  ['google-oauth2|*', 'google-oauth2|666', 'Possibly'],
  ['*@example.com*', 'eve@example.com.evil.test', 'Possibly'],
  ['pulumi:deploy:*', 'pulumi:deploy:org:evil:project:x', 'Possibly'],
  ['repo:acme/*', 'repo:acme-evil/x', 'No'],
  ['repo:acme@*/shop@*:*', 'repo:evil@7/shop@8:ref:refs/heads/acme@1/shop@2', 'No'],
  ['{1de489be-ce6a-42a0-a8c8-eadbf1174ac7}:*', '{759de0c6-eaee-4eaa-b7a6-c507eec759a7}:{1}', 'No'],
  ['*@example.com', 'eve@example.com.evil.test', 'No'],
].entries())
  test(`a trust of the subjects ${pattern} gives "${expected}" for anybody`, async () => {
    const { arn, decrypts } = await firm.key();
    const trusts = {
      Effect: 'Allow',
      Action: 'sts:AssumeRoleWithWebIdentity',
      Principal: { Federated: `${IAM}:oidc-provider/${firm.provider}` },
      Condition: { StringLike: { [`${firm.provider}:sub`]: pattern } },
    };
    const body = new URLSearchParams({
      Action: 'AssumeRoleWithWebIdentity',
      Version: '2011-06-15',
      RoleArn: await firm.role(`job${index}`, trusts, allow('kms:Decrypt', arn)),
      RoleSessionName: 'job',
      WebIdentityToken: await firm.issuer.token({ sub }),
    });
    const verdict = await firm.verdict('anybody', arn);
    const reply = await fetch(firm.server.endpoint, { method: 'POST', body });
    const hasRead = reply.ok && (await decrypts({ credentials: credentialsIn(await reply.text()) }));
    assert.deepEqual([verdict, hasRead], [expected, expected !== 'No']);
  });
