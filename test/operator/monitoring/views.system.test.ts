/** Who sees which problems through the API. */

import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { hostname } from 'node:os';
import { after, test } from 'node:test';
import type { ListProblemsResponse } from '../../../src/base/aws/shapes/lockholm.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { startSite } from '../../backup/site.ts';
import { credentialsIn, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { waitFor } from '../../support/polling.ts';

const site = await startSite();
after(() => site[Symbol.asyncDispose]());
const { call, path } = site;
const { data, endpoint } = site.server();

type Credentials = Record<'accessKeyId' | 'secretAccessKey', string>;

const list = async (credentials?: Credentials): Promise<ListProblemsResponse> =>
  JSON.parse(succeeded(await call('lockholm:ListProblems', {}, credentials && { credentials })));
/** Leaves out that the test's backup shares a disk with the data. */
const kindsIn = ({ Problems }: { Problems: readonly { Kind: string }[] }) =>
  [...new Set(Problems.map(({ Kind }) => Kind))].filter((kind) => kind !== 'KeysNotBackedUp').sort();

async function createUser(UserName: string, ...statements: object[]): Promise<Credentials> {
  succeeded(await call('iam:CreateUser', { UserName }));
  const policy = { UserName, PolicyName: 'p', PolicyDocument: policyOf(...statements) };
  succeeded(await call('iam:PutUserPolicy', policy));
  return credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName })));
}

/** Runs the command as on a laptop, which has no data folder. */
const remoteStatus = ({ accessKeyId, secretAccessKey }: Credentials) =>
  lockholm(['status', '--endpoint-url', endpoint, '--region', 'us-east-1'], {
    env: { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey },
  });

async function whileBackupFails(work: () => Promise<void>): Promise<void> {
  const isFailing = async () => kindsIn(await callOperator(data, 'GetStatus', {})).includes('BackupFailing');
  renameSync(path('repo'), path('away'));
  await waitFor('a failing backup', () => call('kms:CreateKey').then(isFailing));
  await work().finally(() => renameSync(path('away'), path('repo')));
  await waitFor('a working backup', async () => !(await isFailing()));
}

const ALL = { Effect: 'Allow', Action: '*', Resource: '*' };
const administrator = await createUser('administrator', ALL);

test('an administrator sees the list of status, with the machine, and only with the permission', async () => {
  const powerUser = await createUser('power', { Effect: 'Allow', NotAction: 'iam:*', Resource: '*' });
  const denied = await createUser('denied', ALL, {
    ...ALL,
    Effect: 'Deny',
    Action: 'lockholm:ListServerProblems',
  });
  await whileBackupFails(async () => {
    const listed = await list(administrator);
    assert.deepEqual(kindsIn(listed), kindsIn(await callOperator(data, 'GetStatus', {})));
    const { code, stdout } = await remoteStatus(administrator);
    assert.equal(code, 1);
    assert.match(stdout, /^status +CRITICAL: 1 critical problem.*\nproblems +BackupFailing \(critical\): \S/);
    assert.ok(stdout.includes(`Act on the machine ${hostname()}.`));
    assert.match(stdout, /^not checked +The recovery folder/m);

    for (const credentials of [powerUser, denied]) {
      const own = await list(credentials);
      assert.deepEqual([own.CoversServer, kindsIn(own).includes('BackupFailing')], [false, false]);
      assert.match(own.Unchecked.join(), /needs the permission lockholm:ListServerProblems/);
    }
    assert.match((await remoteStatus(denied)).stdout, /^status .* in this account$/m);
  });
});

test('a tenant sees only its own problems, and the administrator only their number', async () => {
  const { AccountId, AccessKey } = await callOperator(data, 'CreateAccount', { Name: 'tenant' });
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = AccessKey ?? assert.fail();
  const credentials = { accessKeyId, secretAccessKey };
  const kms = (name: string, input = {}) => call(`kms:${name}`, input, { credentials });
  const { KeyId } = JSON.parse(succeeded(await kms('CreateKey'))).KeyMetadata;
  succeeded(await kms('ScheduleKeyDeletion', { KeyId }));
  await kms('Encrypt', { KeyId, Plaintext: 'YQ==' });
  await waitFor('the key at risk', async () => kindsIn(await list(administrator)).includes('KeyAtRisk'));

  await whileBackupFails(async () => {
    const ofTenant = await list(credentials);
    assert.deepEqual(kindsIn(ofTenant), ['KeyAtRisk']);
    assert.ok(ofTenant.Problems[0]?.Key?.KeyArn.endsWith(KeyId));
    for (const secret of [path(''), hostname()])
      assert.ok(!JSON.stringify(ofTenant).includes(secret), secret);

    const ofServer = await list(administrator);
    assert.deepEqual(kindsIn(ofServer), kindsIn(await callOperator(data, 'GetStatus', {})));
    assert.equal(ofServer.Problems.find(({ Kind }) => Kind === 'KeyAtRisk')?.Count, 1);
    for (const secret of [KeyId, AccountId]) assert.ok(!JSON.stringify(ofServer).includes(secret), secret);
  });
});

test('a backup on the data’s disk, and an account that is not secured after a theft, are listed', async () => {
  assert.ok((await list(administrator)).Problems.some(({ Kind }) => Kind === 'KeysNotBackedUp'));
  const { code, stderr } = await lockholm(['seal', 'rotate', '--stolen', '--yes', '--data', data]);
  assert.ok(code === 0 || code === 3, stderr);
  // The rotation restarts the API process, which then listens on another port.
  await site.use('data');
  assert.ok(kindsIn(await list()).includes('AccountNotSecured'));
  assert.match((await lockholm(['status', '--data', data])).stdout, /^status +CRITICAL/);
});
