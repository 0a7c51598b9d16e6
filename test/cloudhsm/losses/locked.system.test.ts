/** Locked HSMs fail the operator's check only in the operator's own accounts, and only if they are needed. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { SECRETS_TAG } from '../../../src/base/aws/secrets-tag.ts';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import * as own from '../../../src/base/aws/shapes/lockholm.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand } from '../../support/printed-commands.ts';
import { awaitReported } from '../../support/problem-rule.ts';
import { requirePrograms } from '../../support/programs.ts';
import { losses } from './losses.ts';
import { Site } from './site.ts';

await requirePrograms('bash');

const site = await Site.start('the server', true);
after(() => site.stop());
const key = await site.createKey();

/** Waits for exactly these problems and notices. */
function reports(expected: { problems?: string; notices?: string }) {
  return awaitReported(
    site,
    ({ problems, notices }) =>
      problems.join() === (expected.problems ?? '') && notices.join() === (expected.notices ?? ''),
  );
}

async function restart(): Promise<void> {
  await site.stopMachine();
  await site.startMachine();
}

test('another tenant’s locked store is listed, but does not fail the check', async () => {
  await restart();
  assert.equal(await site.decrypts(key), false);
  assert.match((await site.operate('status --check')).stdout, /HsmsLocked \(notice.*\(vault\) of account/);
  await reports({ notices: 'HsmsLocked' });
  assert.equal((await site.operate('status --details')).code, 0);
});

test('the console learns of the secrets that status reports', async () => {
  await callOperator(site.path('server'), 'RecordSavedSecrets', { ClusterId: site.clusterId });
  const { SecretsProblem } = await site.api.call(own, 'DescribeKeyBackup', { ClusterId: site.clusterId });
  const { Notices } = await callOperator(site.path('server'), 'GetStatus', {});
  const TagList = [{ Key: SECRETS_TAG, Value: 'elsewhere' }];
  await site.api.call(cloudhsm, 'TagResource', { ResourceId: site.clusterId, TagList });
  assert.match(SecretsProblem ?? '', /only known copy/);
  assert.equal(SecretsProblem, Notices?.find(({ Kind }) => Kind === 'HsmSecretsNotCopied')?.Detail);
});

test('the operator’s own locked store fails the check, but no health check, until it is unlocked', async () => {
  const fact = '{fact: selfhosted, account: shop, declared-by: ana, declared-at: 2026-01-01}';
  appendFileSync(site.path('server.yaml'), `facts: [${fact}]\n`);
  assert.equal((await site.operate('admin reload')).code, 0);
  await reports({ problems: 'HsmsLocked' });
  const { AdminEndpoint, Endpoint } = await callOperator(site.path('server'), 'GetStatus', {});
  for (const url of [`${AdminEndpoint}/readyz`, `${AdminEndpoint}/livez`, `${Endpoint}/healthz`]) {
    const response = await fetch(url);
    assert.equal(response.status, 200, url);
    assert.doesNotMatch(await response.text(), /degraded|locked/);
  }
  await site.succeed(printedCommand((await site.operate('status --check')).stdout, 'key-store unlock'));
  assert.ok(await site.decrypts(key));
  await reports({});
});

test('a disabled key and a disconnected store are no problem, even if the HSMs are locked', async () => {
  await site.api.call(kms, 'DisableKey', { KeyId: key.id });
  await site.succeed('lockholm key-store disconnect vault');
  await restart();
  await reports({});
});

async function failToConnect(): Promise<void> {
  const { CustomKeyStoreId = '' } = await site.store();
  await site.api.call(kms, 'UpdateCustomKeyStore', { CustomKeyStoreId, KeyStorePassword: 'any-password' });
  await site.api.call(kms, 'ConnectCustomKeyStore', { CustomKeyStoreId });
  await waitFor('the failure', async () => (await site.store()).ConnectionState === 'FAILED');
}

test('a store that cannot connect to locked HSMs has only that problem', async () => {
  await failToConnect();
  await reports({ problems: 'HsmsLocked' });
});

test('a zeroized cluster fails the check until its owner disconnects the store', async () => {
  await site.succeed('lockholm key-store unlock vault');
  await site.succeed(`lockholm hsm cluster zeroize ${site.asAdmin} --yes --data server`);
  await reports({ problems: 'KeyStoreUnavailable' });
  await site.succeed('lockholm key-store disconnect vault');
  await reports({});
  await restart();
  await reports({});
  assert.doesNotMatch((await site.operate('status --details')).stdout, /in no backup: .*cluster-/);
});

test('a store whose cluster is deleted fails the check until its owner disconnects it', async () => {
  await failToConnect();
  await losses['the HSMs are deleted'](site);
  await waitFor('the deletion of the HSMs', async () => (await site.hsms()).length === 0);
  await site.api.call(cloudhsm, 'DeleteCluster', { ClusterId: site.clusterId });
  await awaitReported(site, ({ problems }) => problems.includes('KeyStoreUnavailable'));
  const { CustomKeyStoreId = '' } = await site.store();
  await site.api.call(kms, 'DisconnectCustomKeyStore', { CustomKeyStoreId });
  await reports({});
});
