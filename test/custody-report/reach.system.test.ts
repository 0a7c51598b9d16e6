/** Asks who can read through the API, and then tries it. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { S3Client } from '@aws-sdk/client-s3';
import type { SignatureV4 } from '@smithy/signature-v4';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { allow, IAM, type Partners, startPartners, trust } from './partners.ts';

let firm: Partners;
before(async () => {
  firm = await startPartners();
});
after(() => firm.stop());

const endTrust = (RoleName: string) =>
  firm.must('iam:UpdateAssumeRolePolicy', { RoleName, PolicyDocument: policyOf(trust(`${IAM}:root`)) });

async function bucketWith(name: string, object: string, statement?: object, headers = {}): Promise<string> {
  succeeded(await firm.s3('PUT', `/${name}`));
  succeeded(await firm.s3('PUT', `/${name}/${object}`, { body: 'secret', headers }));
  succeeded(await firm.s3('DELETE', `/${name}?publicAccessBlock`));
  if (statement) succeeded(await firm.s3('PUT', `/${name}?policy`, { body: policyOf(statement) }));
  return `s3://${name}`;
}

test('with nothing shared, external principals get "No", and unclear declarations get "Not known"', async () => {
  const { arn } = await firm.key();
  for (const who of ['US authority', 'USA authority', 'authority under the law of Japan'])
    assert.equal((await firm.ask(who, arn)).How, 'can order no one who can read it');
  for (const who of ['partner', 'anybody', 'hosting company'])
    assert.equal(await firm.verdict(who, arn), 'No', who);
  assert.equal(await firm.verdict('misspelled', arn), 'Not known');
  assert.equal(await firm.verdict('DE authority', arn), 'Yes', 'the operator is under EU law');
});

test('a chain of roles counts as access, and after its removal so do its sessions and past reads', async () => {
  const { arn, decrypts } = await firm.key();
  const first = await firm.role('first', trust(firm.partner));
  const second = await firm.role('second', trust(first), allow('kms:Decrypt', arn));
  const { Answer, Because, Proof } = await firm.ask('US authority', arn);
  assert.match(Answer, /^Yes/);
  assert.match(
    Because,
    /^The US government can order partner to act as role\/second in account \d+, and read it\.$/,
  );
  assert.match(
    JSON.stringify(Proof),
    /role\/first with sts:AssumeRole.*role\/second with sts:AssumeRole.*kms:Decrypt/,
  );
  const session = await firm.assume(second, await firm.assume(first, firm.eve));
  await firm.must('iam:DeleteRole', { RoleName: 'first' });
  assert.equal(await firm.verdict('partner', arn), 'Possibly');
  assert.ok(await decrypts(session));
  await firm.setPolicy('second', allow('kms:ListKeys'));
  assert.equal(await firm.verdict('partner', arn), 'Not known');
});

test('an access key is held by the party that caused its creation, until it is deleted', async () => {
  const { arn } = await firm.key();
  const UserName = 'reader';
  await firm.must('iam:CreateUser', { UserName });
  await firm.must('iam:PutUserPolicy', {
    UserName,
    PolicyName: 'own',
    PolicyDocument: policyOf(allow('kms:Decrypt', arn)),
  });
  const role = await firm.role('helpdesk', trust(firm.partner), allow('iam:CreateAccessKey'));
  assert.equal(await firm.verdict('partner', arn), 'Yes');
  const made = credentialsIn(
    await firm.must('iam:CreateAccessKey', { UserName }, await firm.assume(role, firm.eve)),
  );
  await firm.must('iam:DeleteRolePolicy', { RoleName: 'helpdesk', PolicyName: 'own' });
  await firm.must('iam:DeleteRole', { RoleName: 'helpdesk' });
  assert.equal(await firm.verdict('partner', arn), 'Possibly');
  await firm.must('iam:DeleteAccessKey', { UserName, AccessKeyId: made.accessKeyId });
  assert.equal(await firm.verdict('partner', arn), 'No');
});

test('an issuer of web identities is a party, and a trust that limits no claim is open to anybody', async () => {
  const { arn, decrypts } = await firm.key();
  const trusting = (claim: string, value: string) => ({
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: `${IAM}:oidc-provider/${firm.provider}` },
    Condition: { StringLike: { [`${firm.provider}:${claim}`]: value } },
  });
  const RoleArn = await firm.role('job', trusting('sub', 'job:main'), allow('kms:Decrypt', arn));
  // The issuer chooses the claims of its tokens, so the condition does not restrict it.
  assert.match(
    (await firm.ask('US authority', arn)).Because,
    /to sign in as role\/job in account \d+, and read it\.$/,
  );
  assert.equal(await firm.verdict('anybody', arn), 'No');
  for (const open of [trusting('aud', 'lockholm'), trusting('sub', 'job:*')]) {
    await firm.must('iam:UpdateAssumeRolePolicy', { RoleName: 'job', PolicyDocument: policyOf(open) });
    assert.equal(await firm.verdict('stolen backup', arn), 'Possibly');
  }
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn,
    RoleSessionName: 'job',
    WebIdentityToken: await firm.issuer.token({}),
  });
  const reply = await fetch(firm.server.endpoint, { method: 'POST', body });
  await endTrust('job');
  for (const who of [firm.provider, 'anybody']) assert.equal(await firm.verdict(who, arn), 'Possibly', who);
  assert.ok(await decrypts({ credentials: credentialsIn(await reply.text()) }));
});

test('every actor can read a public bucket, and may have done so after an anonymous read', async () => {
  const bucket = await bucketWith(
    'public',
    'a',
    allow('s3:GetObject', 'arn:aws:s3:::public/*', { Principal: '*' }),
  );
  for (const who of ['stolen backup', 'anybody', 'hosting company', 'JP authority'])
    assert.equal(await firm.verdict(who, bucket), 'Yes', who);
  assert.equal(await (await fetch(`${firm.server.endpoint}/public/a`)).text(), 'secret');
  succeeded(await firm.s3('DELETE', '/public?policy'));
  assert.equal(await firm.verdict('stolen backup', bucket), 'Not known');
});

test('a policy variable opens the objects that it could match', async () => {
  const homes = allow('s3:GetObject', `arn:aws:s3:::homes/home/\${aws:username}/*`, {
    Principal: { AWS: firm.partner },
  });
  const bucket = await bucketWith('homes', 'home/eve/a', homes);
  succeeded(await firm.s3('PUT', '/homes/private', { body: 'x' }));
  assert.equal(await firm.verdict('partner', bucket), 'Possibly');
  assert.equal(await firm.verdict('partner', `${bucket}/home/eve/a`), 'Possibly');
  assert.equal(await firm.verdict('partner', `${bucket}/private`), 'No');
  succeeded(await firm.s3('GET', '/homes/home/eve/a', firm.eve));
});

test('ReadOnlyAccess reads under the default keys, and not under a customer managed key', async () => {
  const { arn, decrypts } = await firm.key();
  const role = await firm.role('auditor', trust(firm.partner));
  await firm.must('iam:AttachRolePolicy', {
    RoleName: 'auditor',
    PolicyArn: 'arn:aws:iam::aws:policy/ReadOnlyAccess',
  });
  const session = await firm.assume(role, firm.eve);
  assert.deepEqual([await firm.verdict('partner', arn), await decrypts(session)], ['No', false]);
  const kms = { 'x-amz-server-side-encryption': 'aws:kms' };
  for (const [name, headers, ...expected] of [
    ['sse-s3', {}, 'Yes', 200],
    ['aws-s3', kms, 'Yes', 200],
    ['own-key', { ...kms, 'x-amz-server-side-encryption-aws-kms-key-id': arn }, 'No', 403],
  ] as const) {
    const verdict = await firm.verdict('partner', await bucketWith(name, 'a', undefined, headers));
    assert.deepEqual([verdict, (await firm.s3('GET', `/${name}/a`, session)).status], expected, name);
  }
});

test('who-can includes those who can give themselves access', async () => {
  const { arn } = await firm.key();
  const granter = await firm.role('granter', trust(firm.partner), allow('kms:CreateGrant', arn));
  const editor = await firm.role('editor', trust(`${IAM}:root`), allow('iam:PutRolePolicy', `${IAM}:role/*`));
  const listed = await firm.whoCan('kms:Decrypt', arn);
  assert.deepEqual(Object.fromEntries(listed.map(({ Principal, Through }) => [Principal, Through])), {
    [`${IAM}:root`]: [],
    [granter]: ['kms:CreateGrant'],
    [editor]: ['iam:PutRolePolicy'],
    [`arn:aws:iam::${firm.partner}:root`]: [`as ${granter}`, 'kms:CreateGrant'],
    [`arn:aws:iam::${firm.partner}:user/administrator`]: [`as ${granter}`, 'kms:CreateGrant'],
    [`arn:aws:iam::${firm.partner}:user/eve`]: [`as ${granter}`, 'kms:CreateGrant'],
  });
});

const pathsTo = async (action: string, subject: string) =>
  new Map((await firm.whoCan(action, subject)).map(({ Principal, ...path }) => [Principal, path]));
const NOBODY = trust(`${IAM}:root`, { Effect: 'Deny' });
const when = (key: string, value: string) => ({ Condition: { StringEquals: { [key]: value } } });

test('who-can lists a user who reads a ciphertext by re-encrypting it to another key', async () => {
  const [source, own] = [await firm.key(), await firm.key()];
  const grantEncrypt = allow(['kms:Encrypt', 'kms:ReEncrypt*', 'kms:GenerateDataKey*'], source.arn);
  const role = await firm.role(
    'writer',
    trust(firm.partner),
    grantEncrypt,
    allow(['kms:ReEncryptTo', 'kms:Decrypt'], own.arn),
  );
  const writer = await firm.assume(role, firm.eve);
  assert.equal(await source.decrypts(writer), false);
  const ciphertextOf = (reply: string) => ({ CiphertextBlob: JSON.parse(reply).CiphertextBlob });
  const stored = ciphertextOf(
    await firm.must('kms:Encrypt', { KeyId: source.arn, Plaintext: btoa('secret') }),
  );
  const moved = ciphertextOf(
    await firm.must('kms:ReEncrypt', { ...stored, DestinationKeyId: own.arn }, writer),
  );
  assert.equal(atob(JSON.parse(await firm.must('kms:Decrypt', moved, writer)).Plaintext), 'secret');
  assert.deepEqual((await pathsTo('kms:Decrypt', source.arn)).get(role)?.Through, ['kms:ReEncryptFrom']);
  assert.equal((await pathsTo('kms:DisableKey', source.arn)).get(role), undefined);
});

test('who-can lists those who decrypt with a replica, or read an object by its version', async () => {
  const { arn } = await firm.key({ MultiRegion: true });
  const { CiphertextBlob } = JSON.parse(await firm.must('kms:Encrypt', { KeyId: arn, Plaintext: 'eA==' }));
  const replicated = await firm.must('kms:ReplicateKey', { KeyId: arn, ReplicaRegion: 'eu-west-1' });
  const replica = JSON.parse(replicated).ReplicaKeyMetadata.Arn;
  const bucket = await bucketWith('versions', 'a');
  const byVersion = allow('s3:GetObjectVersion', 'arn:aws:s3:::versions/*');
  const role = await firm.role('elsewhere', trust(firm.partner), allow('kms:Decrypt', replica), byVersion);
  const session = await firm.assume(role, firm.eve);
  await firm.must('kms:Decrypt', { CiphertextBlob }, { ...session, region: 'eu-west-1' });
  assert.equal(succeeded(await firm.s3('GET', '/versions/a?versionId=null', session)), 'secret');
  assert.deepEqual((await pathsTo('kms:Decrypt', arn)).get(role)?.Through, [`kms:Decrypt on ${replica}`]);
  for (const subject of [bucket, `${bucket}/a`])
    assert.deepEqual((await pathsTo('s3:GetObject', subject)).get(role)?.Through, ['s3:GetObjectVersion']);
});

test('who-can names the action that works for an administrator, and lists unconditional paths first', async () => {
  const { arn } = await firm.key();
  const management = ['kms:Create*', 'kms:Put*', 'kms:Update*', 'kms:Delete*', 'kms:TagResource'];
  const inContext = allow('kms:Decrypt', arn, when('kms:EncryptionContext:app', 'a'));
  const conditional = await firm.role('conditional', NOBODY, inContext);
  const administrator = await firm.role('key-administrator', NOBODY, allow(management, arn), inContext);
  const manager = await firm.role('key-manager', NOBODY, allow(management, arn));
  const granter = await firm.role('creator', NOBODY, allow('kms:Create*', arn));
  const iam = await firm.role('iam-administrator', NOBODY, allow('iam:*'));
  const paths = await pathsTo('kms:Decrypt', arn);
  assert.deepEqual(
    [manager, administrator, granter, iam].map((role) => paths.get(role)),
    ['kms:PutKeyPolicy', 'kms:PutKeyPolicy', 'kms:CreateGrant', 'iam:PutRolePolicy'].map((action) => ({
      Through: [action],
      Conditions: [],
    })),
  );
  assert.equal(paths.get(conditional)?.Conditions.length, 1);
  const hasConditions = Array.from(paths.values(), ({ Conditions }) => Conditions.length > 0);
  assert.deepEqual(hasConditions, hasConditions.toSorted());
  assert.deepEqual(await pathsTo('kms:decrypt', arn), paths);
  // No grant allows ScheduleKeyDeletion.
  assert.equal((await pathsTo('kms:ScheduleKeyDeletion', arn)).get(granter), undefined);
  await firm.must('iam:DeleteRolePolicy', { RoleName: 'iam-administrator', PolicyName: 'own' });
});

test('a change of aliases or tags counts only if a policy has a condition on them', async () => {
  const owner = allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } });
  for (const [name, action, Condition] of [
    ['aliases', 'kms:CreateAlias', when('kms:RequestAlias', 'alias/open')],
    ['tags', 'kms:TagResource', when('aws:ResourceTag/open', 'yes')],
  ] as const) {
    const shared = allow([action, 'kms:ReplicateKey'], '*', { Principal: { AWS: firm.partner } });
    const { arn } = await firm.key({ Policy: policyOf(owner, shared) });
    const partnersPath = async () =>
      (await pathsTo('kms:Decrypt', arn)).get(`arn:aws:iam::${firm.partner}:root`);
    await firm.role(`by-${name}`, NOBODY, allow('kms:Encrypt', arn, Condition));
    assert.deepEqual([await partnersPath(), await firm.verdict('partner', arn)], [undefined, 'No'], name);
    await firm.setPolicy(`by-${name}`, allow('kms:Decrypt', arn, Condition));
    const path = await partnersPath();
    assert.deepEqual([path?.Through, path?.Conditions.length], [[action], 1], name);
    assert.equal(await firm.verdict('partner', arn), 'Possibly', name);
  }
});

test('who-can names PutBucketPolicy, and counts DeleteBucketPolicy only for a policy with a Deny', async () => {
  const bucket = await bucketWith('guarded', 'a');
  const arn = 'arn:aws:s3:::guarded';
  const editor = await firm.role('bucket-editor', NOBODY, allow(['s3:Delete*', 's3:Put*'], arn));
  const remover = await firm.role('bucket-remover', NOBODY, allow('s3:DeleteBucketPolicy', arn));
  const paths = await pathsTo('s3:GetObject', bucket);
  assert.deepEqual([paths.get(editor)?.Through, paths.get(remover)], [['s3:PutBucketPolicy'], undefined]);
  const denial = allow('s3:GetObject', `${arn}/*`, { Effect: 'Deny', Principal: '*' });
  succeeded(await firm.s3('PUT', '/guarded?policy', { body: policyOf(denial) }));
  assert.deepEqual((await pathsTo('s3:GetObject', bucket)).get(remover)?.Through, ['s3:DeleteBucketPolicy']);
});

test('a read through a presigned URL is noted', async () => {
  const bucket = await bucketWith(
    'links',
    'a',
    allow('s3:GetObject', 'arn:aws:s3:::links/*', { Principal: { AWS: firm.partner } }),
  );
  const notes = async () => (await firm.ask('anybody', bucket)).Caveats.join();
  succeeded(await firm.s3('GET', '/links/a', firm.eve));
  assert.doesNotMatch(await notes(), /was read through|defect/);
  const signer = (await new S3Client({ ...firm.eve, region: 'us-east-1' }).config.signer()) as SignatureV4;
  const url = new URL('/links/a', firm.server.endpoint);
  const { query } = await signer.presign({
    method: 'GET',
    protocol: url.protocol,
    hostname: url.hostname,
    path: url.pathname,
    headers: { host: url.host, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' },
  });
  url.search = String(new URLSearchParams(query as Record<string, string>));
  assert.equal(await (await fetch(url)).text(), 'secret');
  assert.match(await notes(), /links was read through a presigned URL/);
});

test('generating a data key without a path to read is not reported as a defect', async () => {
  const Policy = policyOf(
    allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } }),
    allow('kms:GenerateDataKey', '*', { Principal: { AWS: firm.partner } }),
  );
  const { arn } = await firm.key({ Policy });
  await firm.must('kms:GenerateDataKey', { KeyId: arn, KeySpec: 'AES_256' }, firm.eve);
  assert.equal(await firm.verdict('anybody', arn), 'No');
});

test('who-can shows that an identity provider can sign in, and not only that it may have kept a key', async () => {
  const { arn } = await firm.key();
  const trusts = {
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: `${IAM}:oidc-provider/${firm.provider}` },
    ...when(`${firm.provider}:sub`, 'ana'),
  };
  const RoleArn = await firm.role('signed-in', trusts, allow('*'));
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn,
    RoleSessionName: 'ana',
    WebIdentityToken: await firm.issuer.token({ sub: 'ana' }),
  });
  const reply = await fetch(firm.server.endpoint, { method: 'POST', body });
  const ana = { credentials: credentialsIn(await reply.text()) };
  const user = { UserName: 'application' };
  await firm.must('iam:CreateUser', user);
  await firm.must('iam:PutUserPolicy', { ...user, PolicyName: 'own', PolicyDocument: policyOf(allow('*')) });
  await firm.must('iam:CreateAccessKey', user, ana);
  const pathOfIssuer = async () => (await pathsTo('kms:Decrypt', arn)).get(`issuer ${firm.provider}`);
  assert.deepEqual(await pathOfIssuer(), {
    Through: [`as ${RoleArn}, with a token of its choice (if ${firm.provider}:sub StringEquals ana)`],
    Conditions: [],
  });
  assert.doesNotMatch((await firm.ask(firm.provider, arn)).Because, /if it kept/);

  const fromOffice = { ...trusts, Condition: { IpAddress: { 'aws:SourceIp': '192.0.2.0/24' } } };
  await firm.must('iam:UpdateAssumeRolePolicy', {
    RoleName: 'signed-in',
    PolicyDocument: policyOf(fromOffice),
  });
  assert.match((await pathOfIssuer())?.Conditions.join() ?? '', /^if aws:SourceIp /);
  await endTrust('signed-in');
  assert.match((await pathOfIssuer())?.Conditions.join() ?? '', /^if it kept the /);
});
