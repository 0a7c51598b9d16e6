/** What must hold across an outage or a restore. The tests share one server, and run in order. */

import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { folderRepository } from '../../src/backup/repository/folder.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { ContinuousBackup } from '../../src/backup/write/continuous.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { unsavedKeysPath } from '../../src/base/files/data-files.ts';
import { firstRetained } from '../../src/cli/commands/audit/journal.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import type { DomainDescription } from '../../src/seal-rotation/operations/describe-domain.ts';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { waitFor } from '../support/polling.ts';
import { processesOf } from '../support/processes.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { shiftedClock } from '../support/shifted-clock.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { readWithSeal } from './clear-text.ts';
import { setUp, usualParts } from './fixture.ts';
import { cipherOf, startSite } from './site.ts';

allowOnDemandBackups();

const issuer = await startOidcIssuer();
const site = await startSite([
  '--web-identity-issuers',
  `${issuer.url}/honest`,
  '--journal-segment-size',
  '64KiB',
]);
const { path, call, kms, s3 } = site;
after(async () => {
  issuer.stop();
  await site[Symbol.asyncDispose]();
});

const IAM = 'arn:aws:iam::000000000000';
const Plaintext = 'a2VwdA==';
const iam = async (name: string, input: object) => succeeded(await call(`iam:${name}`, input));
const inline = (Effect: string) => ({
  PolicyName: Effect,
  PolicyDocument: policyOf({ Effect, Action: 'kms:*', Resource: '*' }),
});
const trust = (Principal: object) => policyOf({ Effect: 'Allow', Action: 'sts:*', Principal });
const promote = () => site.operator('PromoteServer', { UpToDate: true });

async function loseAndRestore(options = {}): Promise<void> {
  await site.lose();
  await site.restore('data');
  await site.use('data', 'repo', options);
}

test('a multipart object is copied although its bucket is replaced right after the read snapshot', async () => {
  succeeded(await s3('PUT', '/brief'));
  await site.putMultipart('/brief/joined');
  await site.saved();
  // The backup starts its process after the read snapshot, and needs it before it reads any content.
  const others = processesOf(site.server().pid, 'repository/main');
  const { BackupId } = await site.operator<{ BackupId: string }>('CreateBackup', { Path: path('on-demand') });
  const writer = () => processesOf(site.server().pid, 'repository/main').find((pid) => !others.includes(pid));
  const isRunning = async () =>
    (await site.operator<{ Status: string }>('DescribeBackup', { BackupId })).Status === 'Running';
  let pid: number | undefined;
  const hasWriterOrEnded = async () => {
    pid = writer();
    return pid !== undefined || !(await isRunning());
  };
  await waitFor('the process that writes the backup', hasWriterOrEnded, { pauseMs: 5 });
  const signal = (name: string) => Promise.try(() => pid && process.kill(pid, name)).catch(() => undefined);
  await signal('SIGSTOP');
  succeeded(await s3('DELETE', '/brief/joined'));
  succeeded(await s3('DELETE', '/brief'));
  succeeded(await s3('PUT', '/brief'));
  await signal('SIGCONT');
  await waitFor('the process to end', async () => !(await isRunning()));
  assert.deepEqual((await verifyRepository(folderRepository(path('on-demand')))).losses, []);
});

test('a rotation that missed the repository leaves the previous material in use, unless outages are allowed', async () => {
  const { KeyId, CurrentKeyMaterialId: previous } = (await kms('CreateKey')).KeyMetadata;
  const used = async () => (await kms('Decrypt', await kms('Encrypt', { KeyId, Plaintext }))).KeyMaterialId;
  await kms('RotateKeyOnDemand', { KeyId });
  const rotated = await used();
  assert.notEqual(rotated, previous);
  await site.server().stop();
  const id = `000000000000/us-east-1/${KeyId}/${rotated}`;
  await writeFile(unsavedKeysPath(path('data')), JSON.stringify([[id, false]]));
  await rename(path('repo'), path('away'));
  try {
    await site.use('data');
    assert.equal(await used(), previous);
    await site.use('data', 'repo', { args: ['--backup-outage', 'continue'] });
    assert.equal(await used(), rotated);
    await kms('CreateKey');
    assert.notEqual((await site.status()).Problem, undefined);
  } finally {
    await rename(path('away'), path('repo'));
    await waitFor('the backup to have no problem', async () => (await site.status()).Problem === undefined);
  }
});

test('a recovery point that is stuck inside the server is reported once a call stops waiting for it', async (t) => {
  const { source, file } = await setUp(t);
  const hung = Promise.withResolvers<never>();
  const backup = new ContinuousBackup({
    ...usualParts,
    source: { ...source, clusters: { take: () => hung.promise, takeRemote: async () => [] } },
    path: file('.'),
  });
  await backup.start();
  const outcome = [await backup.save(), backup.problem !== undefined];
  hung.reject(new Error('ended'));
  await backup.stop();
  assert.deepEqual(outcome, [false, true]);
});

test('every kind of revocation survives the loss of the data folder', async () => {
  await using _ = site.churn();
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  const encrypt = (credentials: ReturnType<typeof credentialsIn>) => () =>
    call('kms:Encrypt', { KeyId, Plaintext }, { credentials });
  const assume = (role: string, credentials: ReturnType<typeof credentialsIn>) => () =>
    call('sts:AssumeRole', { RoleArn: `${IAM}:role/${role}`, RoleSessionName: 'test' }, { credentials });
  const revoked = new Map<string, ReturnType<typeof encrypt>>();
  type Step = readonly [action: string, input: object];
  /**
   * Gives a new user access, and takes it away. The second step also receives the ids of the key and the
   * grant.
   */
  async function revoke(UserName: string, give: Step, take: Step, use = encrypt) {
    await iam('CreateUser', { UserName });
    const credentials = credentialsIn(await iam('CreateAccessKey', { UserName }));
    const given = succeeded(await call(give[0], { UserName, ...give[1] }));
    succeeded(await use(credentials)());
    const ids = { AccessKeyId: credentials.accessKeyId, GrantId: /"GrantId":"(\w+)"/.exec(given)?.[1] };
    succeeded(await call(take[0], { UserName, ...ids, ...take[1] }));
    revoked.set(UserName, use(credentials));
  }
  const allow: Step = ['iam:PutUserPolicy', inline('Allow')];
  const managed = { PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' };
  const group = { GroupName: 'group' };
  await iam('CreateGroup', group);
  await iam('PutGroupPolicy', { ...group, ...inline('Allow') });
  const session = encrypt(credentialsIn(succeeded(await call('sts:GetSessionToken'))));
  succeeded(await session());
  await site.operator('RevokeSessions');
  revoked.set('session', session);
  await revoke('policy', allow, ['iam:DeleteUserPolicy', { PolicyName: 'Allow' }]);
  await revoke('deny', allow, ['iam:PutUserPolicy', inline('Deny')]);
  await revoke('inactive', allow, ['iam:UpdateAccessKey', { Status: 'Inactive' }]);
  await revoke('key', allow, ['iam:DeleteAccessKey', {}]);
  await revoke('detached', ['iam:AttachUserPolicy', managed], ['iam:DetachUserPolicy', managed]);
  await revoke('group', ['iam:AddUserToGroup', group], ['iam:RemoveUserFromGroup', group]);
  const grant = { KeyId, GranteePrincipal: `${IAM}:user/grant`, Operations: ['Encrypt'] };
  await revoke('grant', ['kms:CreateGrant', grant], ['kms:RevokeGrant', { KeyId }]);
  for (const RoleName of ['DeleteRole', 'UpdateAssumeRolePolicy'])
    await revoke(
      RoleName,
      ['iam:CreateRole', { RoleName, AssumeRolePolicyDocument: trust({ AWS: `${IAM}:user/${RoleName}` }) }],
      [`iam:${RoleName}`, { RoleName, PolicyDocument: trust({ AWS: `${IAM}:user/policy` }) }],
      (credentials) => assume(RoleName, credentials),
    );
  await loseAndRestore();
  await promote();
  await kms('Encrypt', { KeyId, Plaintext });
  for (const [name, use] of revoked)
    assert.match((await use()).text, /AccessDenied|UnrecognizedClient|ExpiredToken/, name);
});

test('web identities and URLs with Signature Version 2 are refused while the account is suspended', async () => {
  const provider = `${new URL(issuer.url).host}/honest`;
  await iam('CreateOpenIDConnectProvider', { Url: `https://${provider}`, ClientIDList: ['lockholm'] });
  const AssumeRolePolicyDocument = trust({ Federated: `${IAM}:oidc-provider/${provider}` });
  await iam('CreateRole', { RoleName: 'ci', AssumeRolePolicyDocument });
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `${IAM}:role/ci`,
    RoleSessionName: 'build',
    WebIdentityToken: await issuer.token({}),
  });
  const { accessKeyId, secretAccessKey } = readCredentials(path('credentials'));
  const Expires = '4000000000';
  const Signature = createHmac('sha1', secretAccessKey)
    .update(`PUT\n\n\n${Expires}\n/files/old`)
    .digest('base64');
  const query = new URLSearchParams({ AWSAccessKeyId: accessKeyId, Expires, Signature });
  const statuses = async () => [
    (await fetch(site.server().endpoint, { method: 'POST', body })).status,
    (await fetch(`${site.server().endpoint}/files/old?${query}`, { method: 'PUT' })).status,
  ];
  await loseAndRestore();
  assert.deepEqual(await statuses(), [403, 403]);
  await promote();
  assert.deepEqual(await statuses(), [200, 200]);
});

test('an acknowledged rotation of the domain key completes on the restored server', async () => {
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  const encrypted = await kms('Encrypt', { KeyId, Plaintext });
  const domain = () => site.operator<DomainDescription>('DescribeDomain');
  const { FromKey } = await site.operator<{ FromKey: number }>('RotateDomainKey');
  await loseAndRestore();
  await promote();
  await waitFor('the rotation to end', async () => (await domain()).Rotation === undefined);
  assert.deepEqual(
    (await domain()).Keys.map(({ Id }) => Id),
    [FromKey + 1],
  );
  assert.equal((await kms('Decrypt', encrypted)).Plaintext, Plaintext);
});

test('a restore nine days later keeps the TLS authority and the journal, and still distrusts the clock', async () => {
  await site.use('data', 'repo', { args: ['--tls', 'auto'] });
  await site.operator('RevokeSessions');
  const key = await readFile(path('data/tls/ca.key'), 'utf8');
  const certificate = await readFile(path('data/tls/ca.pem'), 'utf8');
  assert.ok(!readWithSeal(path('repo'), cipherOf(path('seal'))).includes(key.split('\n')[1] ?? ''));
  const later = {
    args: ['--tls', 'auto', '--audit-retention-days', '1'],
    env: shiftedClock(path('clock.cjs'), 9 * DAY_MS),
  };
  const isRetained = async () => {
    // Retention runs when a segment is closed, and waits for the tree.
    await site.operator('CreateCheckpoint');
    const segments = async () =>
      (await readdir(path('data/journal')))
        .filter((name) => name.endsWith('.blocks'))
        .sort()
        .at(-1);
    for (let closed = 0; closed < 2; closed++) {
      const last = await segments();
      while (last === (await segments())) await site.operator('RevokeSessions');
    }
    return (await firstRetained(path('data'))) === 0;
  };
  await loseAndRestore(later);
  assert.equal(await readFile(path('data/tls/ca.key'), 'utf8'), key);
  assert.equal(await readFile(path('data/tls/ca.pem'), 'utf8'), certificate);
  assert.equal(await isRetained(), true);
  await site.use('data', 'repo', later);
  await promote();
  // The clock is still in doubt.
  assert.equal(await isRetained(), true);
  await loseAndRestore(later);
  await promote();
  await waitFor(
    'the clock to be distrusted',
    async () => (await site.operator<Status>('GetStatus')).Jobs.Clock !== 'trusted',
  );
  await site.operator('AcknowledgeClock');
  await waitFor('the retention to end', async () => !(await isRetained()));
});
