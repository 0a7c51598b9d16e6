/**
 * An auditor whose only policy is LockholmAuditAccess, on a server with a second account. The tests share the
 * server, and run in order. test/console/hsms.system.test.ts has the auditor in the console.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { services } from '../../src/service-registry/index.ts';
import { ACCOUNT, ALLOW_ALL, IAM, SECRET } from '../platform/auth/sample-requests.ts';
import { type S3Options, type S3Reply, s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { startHypervisor } from '../support/attestation.ts';
import { lockholm } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { samplesFor } from './samples.ts';

const [server, folder] = await Promise.all([
  startServer({ args: ['--console-listen=127.0.0.1:0', '--s3-customer-keys=http'] }),
  temporaryFolder(),
]);
after(() => Promise.all([server.stop(), folder.remove()]));

const POLICY = 'arn:aws:iam::aws:policy/LockholmAuditAccess';
const call = anyCaller(server);
const s3 = s3Caller(server);
const must = async (...request: Parameters<typeof call>) => succeeded(await call(...request));
/** DeleteObjects reports its denials in a successful response, and HEAD has no body. */
const isDenied = ({ status, text }: S3Reply) =>
  text === ''
    ? status === 403
    : (status >= 400 || text.includes('<DeleteResult')) && /AccessDenied|UnauthorizedOperation/.test(text);

async function createUser(UserName: string, ...policies: readonly string[]) {
  await must('iam:CreateUser', { UserName });
  for (const PolicyArn of policies) await must('iam:AttachUserPolicy', { UserName, PolicyArn });
  return { credentials: credentialsIn(await must('iam:CreateAccessKey', { UserName })) };
}

/** Creates another account, whose key and bucket allow everything to the auditor's account. */
async function createNeighbour() {
  const { AccountId, AccessKey } = await callOperator(server.data, 'CreateAccount', { Name: 'neighbour' });
  const { AccessKeyId, SecretAccessKey } = AccessKey ?? assert.fail();
  const as = { credentials: { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } };
  const open = { ...ALLOW_ALL, Principal: { AWS: [AccountId, ACCOUNT] } };
  const { KeyId, Arn } = JSON.parse(await must('kms:CreateKey', { Policy: policyOf(open) }, as)).KeyMetadata;
  const grant = {
    GranteePrincipal: `${IAM}:root`,
    RetiringPrincipal: `${IAM}:root`,
    Operations: ['Encrypt'],
  };
  await must('kms:CreateGrant', { KeyId, ...grant }, as);
  succeeded(await s3('PUT', '/neighbour', as));
  const body = policyOf({ ...open, Action: 's3:*', Resource: 'arn:aws:s3:::neighbour' });
  succeeded(await s3('PUT', '/neighbour?policy', { ...as, body }));
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': Arn,
  };
  succeeded(await s3('PUT', '/neighbour/a', { ...as, headers, body: SECRET }));
  await must('kms:ScheduleKeyDeletion', { KeyId }, as);
  await must('iam:CreateUser', { UserName: 'neighbour' }, as);
  await must('iam:AttachUserPolicy', { UserName: 'neighbour', PolicyArn: POLICY }, as);
  await must('xks:CreateProxy', { Name: 'neighbour' }, as);
  const volume = await must('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 }, as);
  const names = ['neighbour', AccountId, AccessKeyId, KeyId, element(volume, 'volumeId')];
  return { keyArn: String(Arn), names };
}

const neighbour = await createNeighbour();
const auditor = await createUser('auditor', POLICY);
const parts = { call, server, hypervisor: startHypervisor(Date.now()) };
const samples = await Array.fromAsync(services, async (service) => ({
  service,
  requests: await samplesFor(service, parts),
}));
const { SecretAccessKey: proxySecret } = JSON.parse(
  await must('xks:CreateProxyCredential', { Name: 'sample' }),
);

function assertRevealsNothing(text: string, source: string): void {
  const secrets = [
    ...[SECRET, btoa(SECRET), proxySecret],
    ...[auditor.credentials, readCredentials(server.credentialsFile)].map((each) => each.secretAccessKey),
  ];
  for (const hidden of [...secrets, ...neighbour.names])
    assert.ok(!text.includes(hidden), `${source}: ${hidden}`);
}

/** The read-only operations that an auditor must not call. This list does not derive from the policy. */
const FORBIDDEN = [
  /^kms:(?!Describe|GetKey|GetPublicKey|List)/,
  /^s3:(?:GetObject|HeadObject|GetObjectAttributes|GetObjectAnnotation)$/,
  /^ebs:/,
  /^sts:(?:AssumeRole|GetFederationToken|GetAccessKeyInfo)/,
  /^(?:kms:ListRetirableGrants|lockholm:GetHsmImage)$/,
];

for (const { service, requests } of samples)
  test(`${service.name}: the auditor reads metadata, and is refused data, credentials and changes`, async () => {
    for (const { operation, send } of requests) {
      const name = `${service.name}:${operation}`;
      // It accepts only the credential of an HSM machine.
      if (name === 'lockholm:ReportHsmMachine') continue;
      const { readOnly } = service.operations.find((each) => each.name === operation) ?? assert.fail(name);
      const reply = await send(auditor);
      const isAllowed = readOnly && !FORBIDDEN.some((pattern) => pattern.test(name));
      assert.equal(isDenied(reply), !isAllowed, `${name}: ${reply.status} ${reply.text}`);
      if (isAllowed) assert.equal(reply.status, (await send({})).status, `${name} as for the root user`);
      assertRevealsNothing(reply.text, name);
    }
  });

test('every reading command works for the auditor, and names no other account', async () => {
  const { accessKeyId, secretAccessKey } = auditor.credentials;
  const env = {
    HOME: folder.path,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_REGION: 'us-east-1',
  };
  // Every account gets a copy of this event.
  await callOperator(server.data, 'RevokeSessions', {});
  const [{ EventId }] = JSON.parse(await must('cloudtrail:LookupEvents')).Events;
  for (const command of [
    ...['key list', 'key list --at-risk', 'key-store list', 'xks list', 'machine list'],
    ...['account recipient', 'console'],
    ...['policy who-can kms:Decrypt alias/sample', 'policy who-can s3:GetObject sample', 'policy explain'],
    ...['custody compare', 'custody ask operator alias/sample --why', 'custody report --details'],
    ...['audit tail --since 1h', `audit show ${EventId}`, 'audit who alias/sample', 'audit operator'],
    ...['audit verify', 'audit export log.jsonl'],
  ]) {
    const args = [...command.split(' '), '--endpoint-url', server.endpoint];
    const { code, stdout, stderr } = await lockholm(args, { env, cwd: folder.path });
    // `custody ask` exits with 3 for the answer Yes.
    assert.equal(code, command.startsWith('custody ask') ? 3 : 0, `${command}: ${stderr}`);
    assert.doesNotMatch(stderr, /the permission|not authorized|could not be read/, command);
    assertRevealsNothing(stdout + stderr, command);
  }
  assertRevealsNothing(await readFile(join(folder.path, 'log.jsonl'), 'utf8'), 'the exported log');
});

test('the auditor cannot inspect another account, even if that account trusts this one', async () => {
  const reader = await createUser('reader', 'arn:aws:iam::aws:policy/ReadOnlyAccess');
  const requests: readonly ((as: S3Options) => Promise<S3Reply>)[] = [
    (as) => call('kms:DescribeKey', { KeyId: neighbour.keyArn }, as),
    (as) => call('lockholm:DescribeKeyUsability', { KeyId: neighbour.keyArn }, as),
    (as) => call('kms:ListGrants', { KeyId: neighbour.keyArn }, as),
    (as) => call('kms:ListRetirableGrants', { RetiringPrincipal: `${IAM}:root` }, as),
    (as) => s3('GET', '/neighbour', as),
    (as) => s3('GET', '/neighbour?versioning', as),
  ];
  for (const send of requests) {
    assert.ok(isDenied(await send(auditor)), String(send));
    succeeded(await send(reader));
  }
});

test('a denial of Lockholm’s own action names the policy, if attaching it would help', async () => {
  const user = await createUser('newcomer');
  const names = async (action: string, input = {}) => {
    const reply = await call(action, input, user);
    assert.ok(isDenied(reply), action);
    return reply.text.includes('The managed policy LockholmAuditAccess allows it.');
  };
  for (const action of ['lockholm:ReportCustody', 'xks:ListProxies']) assert.ok(await names(action), action);
  assert.equal(await names('kms:ListKeys'), false);
  assert.equal(await names('xks:CreateProxy', { Name: 'new' }), false);
  await must('iam:AttachUserPolicy', { UserName: 'newcomer', PolicyArn: POLICY });
  await must('xks:ListProxies', {}, user);
  const PermissionsBoundary = 'arn:aws:iam::aws:policy/ReadOnlyAccess';
  await must('iam:PutUserPermissionsBoundary', { UserName: 'newcomer', PermissionsBoundary });
  assert.equal(await names('xks:ListProxies'), false);
});
