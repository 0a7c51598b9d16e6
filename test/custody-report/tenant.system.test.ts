/** Custody questions of a tenant, on a server with four accounts. The tests run in order. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { usersOf } from '../../src/cli/commands/audit/who.ts';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { unpackReport } from '../../src/custody-report/format/packed.ts';
import { overviewOf } from '../../src/custody-report/present/report/overview.ts';
import { shortName } from '../../src/custody-report/present/report/text.ts';
import { reportPage } from '../../src/custody-report/report-analysis.ts';
import { actorText } from '../../src/custody-rules/party-names.ts';
import { configSection, credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { NODES_DATABASE } from '../support/one-server.ts';
import type { Credentials } from '../system/clients/environment.ts';
import { type RunningServer, startRunning } from './running.ts';

const ids = { acme: '111111111111', rival: '222222222222', third: '333333333333', partner: '444444444444' };
const credentials = new Map<string, Credentials>();
const as = (name: string) => ({ credentials: credentials.get(name) ?? assert.fail(name) });
let server: RunningServer;

const call = async (name: string, action: string, input?: object) =>
  succeeded(await anyCaller(server)(action, input, as(name)));
const s3 = async (name: string, method: string, path: string, body = '', headers = {}) =>
  succeeded(await s3Caller(server)(method, path, { ...as(name), body, headers }));
const allow = (AWS: string, Action: string, more: object = { Resource: '*' }) => ({
  Effect: 'Allow',
  Principal: { AWS },
  Action,
  ...more,
});

async function createKey(
  name: keyof typeof ids,
  alias?: string,
  ...statements: readonly object[]
): Promise<string> {
  const Policy = policyOf(allow(ids[name], 'kms:*'), ...statements);
  const { Arn } = JSON.parse(await call(name, 'kms:CreateKey', { Policy })).KeyMetadata;
  if (alias) await call(name, 'kms:CreateAlias', { AliasName: `alias/${alias}`, TargetKeyId: Arn });
  return Arn;
}

async function createBucket(name: string, bucket: string, key?: string): Promise<void> {
  await s3(name, 'PUT', `/${bucket}`);
  const sse = 'x-amz-server-side-encryption';
  await s3(
    name,
    'PUT',
    `/${bucket}/a`,
    'text',
    key ? { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: key } : {},
  );
}

/** Runs `lockholm custody` as on another machine, without the data folder. */
const remote = (...args: readonly string[]) =>
  inThisProcess(registerCustody, ['custody', ...args, '--profile', 'acme', '--data', '/nowhere'], {
    env: {
      AWS_CONFIG_FILE: join(server.folder, 'config'),
      AWS_SHARED_CREDENTIALS_FILE: join(server.folder, 'credentials'),
    },
  });

async function remoteReport() {
  const { code, stdout, stderr } = await remote('report', '--json');
  assert.equal(code, 0, stderr);
  return unpackReport(JSON.parse(stdout));
}

before(async () => {
  const facts = [
    { fact: 'party', party: 'acme', kind: 'tenant', owner: 'tenant' },
    { fact: 'jurisdiction', party: 'acme', jurisdiction: 'EU' },
    { fact: 'party', party: 'rival', kind: 'tenant', owner: 'tenant' },
    { fact: 'jurisdiction', party: 'rival', jurisdiction: 'BR' },
    { fact: 'party', party: 'rival’s officer', kind: 'hsm-administrator', owner: 'tenant' },
    { fact: 'sole', party: 'rival’s notary', material: 'ab'.repeat(32) },
    { fact: 'party', party: 'Hosting Inc', kind: 'host-provider', owner: 'Hosting Inc' },
    { fact: 'provider', party: 'Hosting Inc', host: 'this' },
    { fact: 'jurisdiction', party: 'Hosting Inc', jurisdiction: 'US' },
    { fact: 'jurisdiction', party: 'partner', jurisdiction: 'Swiss' },
  ];
  server = await startRunning(
    facts.map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' })),
  );
  for (const [Name, AccountId] of Object.entries(ids)) {
    const { AccessKey } = await callUnchecked<{
      AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string>;
    }>(server.data, 'CreateAccount', { Name, AccountId });
    credentials.set(Name, { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey });
  }
  await writeFile(join(server.folder, 'config'), configSection('acme', server.endpoint, 'us-east-1'));
  await writeFile(join(server.folder, 'credentials'), credentialsSection('acme', as('acme').credentials));
  await createBucket('acme', 'invoices', await createKey('acme', 'payroll'));
  await createKey(
    'acme',
    'private',
    allow('*', 'kms:Decrypt', {
      Resource: '*',
      Condition: { StringEquals: { 'kms:CallerAccount': ids.acme } },
    }),
  );
});
after(() => server.stop());

test('a tenant gets the operator’s answers about its own data', async () => {
  for (const who of ['Hosting Inc', 'US authority', 'stolen backup', 'anybody']) {
    const [own, operators] = [
      await remote('ask', who, 'invoices'),
      await server.custody('ask', who, 'invoices'),
    ];
    assert.notEqual(own.code, 1, own.stderr);
    assert.deepEqual(
      [own.code, own.stdout.split('\n')[0]],
      [operators.code, operators.stdout.split('\n')[0]],
    );
  }
  assert.equal((await remote('ask', ids.rival, 'private')).code, 0);
  assert.match(
    (await remote('ask', 'hosting company', 'payroll', '--why')).stdout,
    /^1\. They can .*\n.*Hosting Inc hosts the machine/ms,
  );
});

test('nothing that another tenant does changes a tenant’s report or errors', async () => {
  const names = [
    'merger',
    'alias/merger',
    'mergers',
    's3://mergers/a',
    `sse-s3:${ids.rival}`,
    `arn:aws:kms:us-east-1:${ids.rival}:alias/merger`,
  ];
  const view = async () => {
    const { validAt, ...report } = await remoteReport();
    const errors = await Array.fromAsync(names, (name) => remote('report', name));
    const people = await Array.fromAsync(['rivel', `arn:aws:iam::${ids.rival}:role/spy`], (who) =>
      remote('ask', who, 'payroll'),
    );
    return { report: { ...report, ...validAt, time: '', checkpoint: '' }, errors, people };
  };
  const earlier = await view();
  await createKey('rival', 'merger');
  await createKey('rival', 'payroll');
  await createBucket('rival', 'mergers');
  await call('rival', 'iam:CreateRole', {
    RoleName: 'spy',
    AssumeRolePolicyDocument: policyOf(allow(ids.third, 'sts:AssumeRole', {})),
  });
  await call('rival', 'iam:PutRolePolicy', {
    RoleName: 'spy',
    PolicyName: 'all',
    PolicyDocument: policyOf({ Effect: 'Allow', Action: 'kms:*', Resource: '*' }),
  });
  await call('third', 'sts:AssumeRole', {
    RoleArn: `arn:aws:iam::${ids.rival}:role/spy`,
    RoleSessionName: 'visit',
  }).catch(() => '');
  assert.deepEqual(await view(), earlier);
  assert.doesNotMatch(
    JSON.stringify([earlier.report, earlier.people[0]]),
    /rival|\bBR\b|abababab|222222222222|333333333333/,
  );
  for (const After of [
    'key:0',
    `key:${ids.rival}`,
    'bucket:j',
    'lineage:2',
    'key:\0',
    `key:${'x'.repeat(2000)}`,
  ])
    assert.doesNotMatch(await call('acme', 'lockholm:ReportCustody', { After }), /merger|222222222222/);
});

test('access that another account passes on is hidden from the tenant, and never yields "No"', async () => {
  const byPattern = { Resource: '*', Condition: { StringLike: { 'aws:PrincipalAccount': '22*' } } };
  for (const statement of [
    allow(ids.rival, 'kms:Decrypt'),
    allow(`arn:aws:iam::${ids.rival}:role/spy`, 'kms:Decrypt'),
    allow('*', 'kms:Decrypt', byPattern),
  ]) {
    const key = await createKey('acme', undefined, statement);
    assert.equal((await server.custody('ask', ids.third, key)).code, 3);
    for (const who of [ids.third, ids.rival]) {
      const { code, stdout, stderr } = await remote('ask', who, key);
      assert.ok(code === 3 || code === 4, stdout + stderr);
    }
  }
  assert.doesNotMatch(JSON.stringify(await remoteReport()), /rival|333333333333/);
});

test('a bucket under the key of another account is listed as not evaluated', async () => {
  await createBucket('acme', 'borrowed', await createKey('rival', undefined, allow(ids.acme, 'kms:*')));
  const [omitted] = (await remoteReport()).omitted;
  assert.deepEqual([omitted?.name, omitted?.empty], ['s3://borrowed', false]);
  assert.match((await remote('ask', 'anybody', 'borrowed')).stderr, /under a key of another account/);
});

test('each operation needs its own permission', async () => {
  await call('acme', 'iam:CreateUser', { UserName: 'auditor' });
  credentials.set(
    'auditor',
    credentialsIn(await call('acme', 'iam:CreateAccessKey', { UserName: 'auditor' })),
  );
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: 'lockholm:AskCustody', Resource: '*' });
  await call('acme', 'iam:PutUserPolicy', { UserName: 'auditor', PolicyName: 'ask', PolicyDocument });
  assert.match(
    await call('auditor', 'lockholm:AskCustody', { Who: 'operator', Subject: 'payroll' }),
    /"Level":"permanently"/,
  );
  await assert.rejects(call('auditor', 'lockholm:ReportCustody'), /AccessDenied/);
});

test('the answer about a user depends on its own permissions and on the data that it has received', async () => {
  const code = async () => (await remote('ask', 'user/auditor', 'payroll')).code;
  const policy = { UserName: 'auditor', PolicyName: 'use' };
  assert.equal(await code(), 0);
  await call('acme', 'iam:PutUserPolicy', {
    ...policy,
    PolicyDocument: policyOf({ Effect: 'Allow', Action: 'kms:*', Resource: '*' }),
  });
  assert.equal(await code(), 3);
  await call('auditor', 'kms:GenerateDataKey', { KeyId: 'alias/payroll', KeySpec: 'AES_256' });
  await call('acme', 'iam:DeleteUserPolicy', policy);
  assert.equal(await code(), 4);
  assert.match((await remote('ask', 'user/auditer', 'payroll')).stderr, /there is no user\/auditer/);
});

test('the overview opens with ranked findings, and has the parties, their jurisdictions and the cost', async () => {
  await createBucket('acme', 'website');
  await s3('acme', 'DELETE', '/website?publicAccessBlock');
  await s3(
    'acme',
    'PUT',
    '/website?policy',
    policyOf(allow('*', 's3:GetObject', { Resource: 'arn:aws:s3:::website/*' })),
  );
  const { stdout } = await server.custody('report');
  assert.match(
    stdout,
    /^FINDINGS\n {2}1\. Public: anybody can read [^\n]*s3:\/\/website.*Shared with another jurisdiction: rival, under BR law/s,
  );
  // The nodes' seal is outside their data folders.
  if (NODES_DATABASE === undefined) assert.match(stdout, /under BR law.*Seal stored with the data/s);
  assert.doesNotMatch(stdout, /\$\d/);
  const report = await server.report();
  const { columns } = overviewOf(report.subjects);
  for (const column of ['The provider', 'US government', 'External principals'])
    assert.ok(columns.includes(column), column);
  assert.match(
    reportPage(report),
    /<ol class="path"><li class="end until-revoked"><strong>External principals.*s3:GetObject/,
  );
});

test('every printed name is accepted as input', async () => {
  const { subjects } = await server.report();
  const unnamed = subjects.filter(({ kind, aliases }) => kind === 'key' && aliases.length === 0);
  const shared =
    unnamed.find(({ rows }) => rows.some(({ actor }) => actor.id === `account ${ids.third}`)) ??
    assert.fail();
  const names = new Set([
    ...overviewOf(subjects).columns,
    ...shared.rows.flatMap(({ actor }) => [actor.id, actorText(actor)]),
    ...shared.answers.flatMap(({ actor, name }) => [actor, name]),
    ...[
      'third',
      'role/spy',
      `arn:aws:sts::${ids.rival}:assumed-role/spy/visit`,
      `arn:aws:iam::${ids.rival}:root`,
    ],
  ]);
  for (const Actor of names)
    await callUnchecked(server.data, 'ExplainCustody', { Actor, Subject: shortName(shared) });
  assert.notDeepEqual(await usersOf({ data: server.data, key: shortName(shared) }), []);
  for (const [action, subject] of [
    ['kms:Decrypt', shortName(shared)],
    ['s3:GetObject', 'arn:aws:s3:::mergers/a'],
  ] as const) {
    const { stdout, stderr } = await server.command('policy', 'who-can', action, subject, '--who', 'rival');
    assert.match(stdout, /^arn:aws:iam::222222222222:/m, stderr);
    assert.doesNotMatch(stdout, /^arn:aws:iam::111111111111:/m);
  }
});

test('audit who counts the reads of a bucket and of an object', async () => {
  await (await fetch(`${server.endpoint}/website/a`)).text();
  await s3('rival', 'GET', '/website/a');
  await s3('acme', 'PUT', '/invoices/website', 'text');
  const operations = async (key: string, who: string) =>
    (await usersOf({ data: server.data, key, who })).map((user) => user.Operations);
  for (const subject of ['website', 's3://website', 's3://website/a', 'arn:aws:s3:::website'])
    for (const who of ['anybody', 'rival', `account ${ids.rival}`])
      assert.deepEqual(await operations(subject, who), [{ GetObject: 1 }], `${subject} ${who}`);
  assert.equal((await operations('website', 'acme'))[0]?.PutObject, 1);
  assert.deepEqual(await operations('payroll', 'acme'), await operations('alias/payroll', 'acme'));
  await assert.rejects(operations('website', 'rivel'), /did you mean "rival"/);
  await assert.rejects(operations('website', 'you'), /Give the id of its account/);
  await assert.rejects(operations(`sse-s3:${ids.acme}`, 'acme'), /Name a bucket or an object/);
});

test('a Deny with a condition stops every question', async () => {
  const Condition = {
    IpAddress: { 'aws:SourceIp': '127.0.0.0/8' },
    StringEquals: { 'aws:RequestedRegion': 'us-east-1' },
  };
  const all = { Effect: 'Allow', Action: 'lockholm:*', Resource: '*' };
  const PolicyDocument = policyOf(all, { ...all, Effect: 'Deny', Condition });
  await call('acme', 'iam:PutUserPolicy', { UserName: 'auditor', PolicyName: 'ask', PolicyDocument });
  for (const [name, input] of Object.entries({
    Ask: { Who: 'staff' },
    Explain: { Actor: 'staff' },
    Report: {},
  }))
    await assert.rejects(
      call('auditor', `lockholm:${name}Custody`, { Subject: 'payroll', ...input }),
      /explicit deny/,
    );
});

test('a jurisdiction can be declared for an account by its name alone', async () => {
  await createKey('acme', 'lent', allow(ids.partner, 'kms:Decrypt'));
  const { stdout } = await server.custody('report');
  assert.match(stdout, /partner, under CH law, can read alias\/lent/);
  assert.doesNotMatch(stdout, /nobody is called partner/);
  const Policy = policyOf(allow(ids.acme, 'kms:DescribeKey'));
  const created = await call('partner', 'kms:CreateKey', { Policy, BypassPolicyLockoutSafetyCheck: true });
  const asked = await server.custody('ask', 'partner', JSON.parse(created).KeyMetadata.Arn, '--json');
  assert.equal(JSON.parse(asked.stdout).Actor, 'tenant', 'for its own keys, the account is the tenant');
});

test('a tenant who also has a partner is told to close a public bucket, with its own profile', async () => {
  await createBucket('acme', 'leaflets');
  await s3('acme', 'DELETE', '/leaflets?publicAccessBlock');
  const reads = (who: string) => allow(who, 's3:GetObject', { Resource: 'arn:aws:s3:::leaflets/*' });
  await s3('acme', 'PUT', '/leaflets?policy', policyOf(reads('*'), reads(ids.partner)));
  const { stdout } = await remote('ask', 'anybody', 'leaflets', '--steps');
  assert.match(
    stdout,
    /1\. lockholm policy remove-statement .*--profile acme arn:aws:s3:::leaflets 0\n\nFor definitions .*\n$/,
  );
});

test('a tenant who asks about a partner’s role is shown the statement, and told to remove it', async () => {
  const AssumeRolePolicyDocument = policyOf(allow(ids.partner, 'sts:AssumeRole', {}));
  await call('partner', 'iam:CreateRole', { RoleName: 'reader', AssumeRolePolicyDocument });
  const role = `arn:aws:iam::${ids.partner}:role/reader`;
  const key = await createKey('acme', 'for-role', { Sid: 'Partner', ...allow(role, 'kms:Decrypt') });
  const { code, stdout } = await remote('ask', role, 'for-role', '--steps');
  assert.equal(code, 4);
  assert.match(stdout, /^Not known\. .*\n\nNext: remove statement Partner from the key policy/);
  assert.match(stdout, /Before you start:\n- Everyone whom statement Partner allows loses .*\n\n +1\. /);
  assert.match(stdout, /1\. lockholm policy remove-statement .* Partner\n$/);
  const Policy = policyOf(allow(ids.acme, 'kms:*'));
  await call('acme', 'kms:PutKeyPolicy', { KeyId: key, PolicyName: 'default', Policy });
  assert.equal((await remote('ask', role, 'for-role')).code, 0);
  assert.match((await remote('report', 'for-role')).stdout, /^Ask the operator to declare these facts/m);
});

test('a tenant is told which steps are the operator’s', async () => {
  assert.match(
    (await remote('ask', 'stolen disk', 'lent', '--steps')).stdout,
    /\d\. Ask the operator to run: lockholm seal add quorum/,
  );
});

test('without a data folder, the profile can come from the environment', async () => {
  const [AWS_CONFIG_FILE = '', AWS_SHARED_CREDENTIALS_FILE = ''] = ['config', 'credentials'].map((name) =>
    join(server.folder, name),
  );
  const env = { AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE, AWS_PROFILE: 'acme' };
  const { code, stderr } = await lockholm(['custody', 'ask', 'operator', 'payroll'], {
    env,
    cwd: import.meta.dirname,
  });
  assert.equal(code, 3, stderr);
});

test('roles that mention many accounts, or form long chains, cannot exhaust the server', async () => {
  const createRole = (RoleName: string, trusted: string, more = {}) =>
    call('third', 'iam:CreateRole', {
      RoleName,
      AssumeRolePolicyDocument: policyOf(allow(trusted, 'sts:AssumeRole', more)),
    });
  const ask = () => call('third', 'lockholm:AskCustody', { Who: 'anybody', Subject: 'maze' });
  await createKey('third', 'maze');
  for (let role = 0; role < 90; role++) {
    const accounts = Array.from({ length: 7 }, (_, i) => String(500_000_000_000 + role * 7 + i));
    await createRole(`open${role}`, '*', {
      Condition: { StringNotEquals: { 'aws:PrincipalAccount': accounts } },
    });
  }
  await ask();
  for (let role = 90; role < 135; role++)
    await createRole(`open${role}`, `arn:aws:iam::${ids.third}:role/open${role - 1}`);
  await assert.rejects(ask(), /in too many ways/);
});
