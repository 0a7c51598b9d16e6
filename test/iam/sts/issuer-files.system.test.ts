/**
 * Issuers whose keys come from a file: two clusters with one issuer name, each for its own account. The tests
 * run in order. test/system/platforms/application.platform.test.ts uses a real kube-apiserver.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { AskCustodyResponse } from '../../../src/base/aws/shapes/lockholm.ts';
import { callOperator, callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { allow, verdictOf } from '../../custody-report/partners.ts';
import type { S3Options } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../../support/any-service.ts';
import { draft, establishCustodians, runApproved, runFile, signedBy } from '../../support/custodians.ts';
import { CLUSTER_ISSUER, type ClusterKey, newClusterKey } from '../../support/oidc-issuer.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

await fileNeedsOneServer('it reloads and restarts one server');

const NAME = new URL(CLUSTER_ISSUER).host;
const [SHOP, BANK] = ['000000000000', '111122223333'];
const folder = await temporaryFolder();
const at = (name: string): string => join(folder.path, name);
const data = at('data');
const [shopKey, bankKey, nextKey] = await Promise.all([newClusterKey(), newClusterKey(), newClusterKey()]);

const facts = [
  { fact: 'confined', party: 'staff' },
  ...['shop team', 'bank team', 'new team'].map((party) => ({
    fact: 'party',
    party,
    kind: 'other-account',
    owner: party,
  })),
].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));
const item = (file: string, account: string, supplier?: string) => ({
  issuer: CLUSTER_ISSUER,
  file,
  accounts: [account],
  'supplied-by': supplier,
});
let declared = facts;
const configure = (...items: readonly object[]) =>
  writeFileSync(at('settings.yaml'), JSON.stringify({ facts: declared, 'web-identity-keys': items }));
const writeKeys = (file: string, ...keys: readonly ClusterKey[]) =>
  writeFileSync(at(file), JSON.stringify({ keys: keys.map(({ jwk }) => jwk) }));
const reload = () => callOperator(data, 'ReloadSettings', {});
const start = () => startServer({ data, args: ['--config', at('settings.yaml')] });

writeKeys('shop.json', shopKey);
writeKeys('bank.json', bankKey);
configure(item('shop.json', SHOP));
let server = await start();
after(async () => {
  await server.stop();
  await folder.remove();
});
const call: ReturnType<typeof anyCaller> = (...given) => anyCaller(server)(...given);

/** Creates a key, and a role with which the pods of the issuer may use it. Returns the key's ARN. */
async function trustPods(account: string, as: S3Options = {}): Promise<string> {
  const must = async (action: string, input: object) => succeeded(await call(action, input, as));
  const { Arn } = JSON.parse(await must('kms:CreateKey', {})).KeyMetadata;
  await must('iam:CreateOpenIDConnectProvider', { Url: CLUSTER_ISSUER, ClientIDList: ['lockholm'] });
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: `arn:aws:iam::${account}:oidc-provider/${NAME}` },
    Condition: { StringEquals: { [`${NAME}:sub`]: 'system:serviceaccount:default:app' } },
  });
  await must('iam:CreateRole', { RoleName: 'app', AssumeRolePolicyDocument });
  const PolicyDocument = policyOf(allow(['kms:Decrypt', 'kms:Encrypt'], Arn));
  await must('iam:PutRolePolicy', { RoleName: 'app', PolicyName: 'own', PolicyDocument });
  return Arn;
}

const { AccessKey } = await callUnchecked<{ AccessKey: { AccessKeyId: string; SecretAccessKey: string } }>(
  data,
  'CreateAccount',
  { AccountId: BANK },
);
const asBank = {
  credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
};
const shopArn = await trustPods(SHOP);
const bankArn = await trustPods(BANK, asBank);

async function signIn(key: ClusterKey, account: string): Promise<string> {
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `arn:aws:iam::${account}:role/app`,
    RoleSessionName: 'pod',
    WebIdentityToken: await key.token(),
  });
  return (await fetch(server.endpoint, { method: 'POST', body })).text();
}
const assertAccepted = async (key: ClusterKey, account: string) =>
  assert.match(await signIn(key, account), /<SessionToken>/);
const assertRefused = async (key: ClusterKey, account: string) =>
  assert.match(await signIn(key, account), /<Code>InvalidIdentityToken</);
const verdict = async (Who: string, Subject: string) =>
  verdictOf(await callUnchecked<AskCustodyResponse>(data, 'AskCustody', { Who, Subject }));

test('the keys of a file sign in to the named account, and to no other that trusts the issuer', async () => {
  await assertAccepted(shopKey, SHOP);
  await assertRefused(shopKey, BANK);
  assert.match(await signIn(bankKey, SHOP), /InvalidIdentityToken.*lockholm admin reload/s);
  await assertRefused(await newClusterKey(shopKey.jwk.kid), SHOP);
});

test('two clusters with one issuer name reach only their own accounts', async () => {
  configure(item('shop.json', SHOP, 'shop team'), item('bank.json', BANK, 'bank team'));
  await reload();
  await assertAccepted(shopKey, SHOP);
  await assertAccepted(bankKey, BANK);
  await assertRefused(shopKey, BANK);
  await assertRefused(bankKey, SHOP);
});

test('the report counts each cluster, and the supplier of its file, for its own account only', async () => {
  for (const who of ['shop team', `issuer ${NAME} for ${SHOP}`]) {
    assert.match(await verdict(who, shopArn), /Yes|Possibly/, who);
    assert.equal(await verdict(who, bankArn), 'No', who);
  }
  assert.match(await verdict('bank team', bankArn), /Yes|Possibly/);
  await assert.rejects(verdict(`issuer ${NAME}`, shopArn), /is ambiguous/);
});

test("a tenant's report has nothing of another account's file", async () => {
  const report = succeeded(await call('lockholm:ReportCustody', { Subject: bankArn }, asBank));
  assert.ok(report.includes(`issuer ${NAME} for ${BANK}`), 'a law declared for the bare name must not apply');
  assert.doesNotMatch(report, new RegExp(`shop team| for ${SHOP}`));
});

test('what a pod has read counts for the supplier, also when the role has lost its rights', async () => {
  const asPod = { credentials: credentialsIn(await signIn(bankKey, BANK)) };
  const encrypted = succeeded(await call('kms:Encrypt', { KeyId: bankArn, Plaintext: 'eA==' }, asPod));
  succeeded(await call('kms:Decrypt', { CiphertextBlob: JSON.parse(encrypted).CiphertextBlob }, asPod));
  succeeded(await call('iam:DeleteRolePolicy', { RoleName: 'app', PolicyName: 'own' }, asBank));
  assert.equal(await verdict('bank team', bankArn), 'Not known');
  assert.equal(await verdict('shop team', bankArn), 'No');
});

test('a former supplier still counts for past reads, and for sessions until they end', async () => {
  const shop = item('shop.json', SHOP, 'shop team');
  const must = async (action: string, input: object) => succeeded(await call(action, input, asBank));
  const unread = JSON.parse(await must('kms:CreateKey', {})).KeyMetadata.Arn;
  const PolicyDocument = policyOf(allow(['kms:Decrypt'], unread));
  await must('iam:PutRolePolicy', { RoleName: 'app', PolicyName: 'own', PolicyDocument });
  for (const items of [[shop], [shop, item('bank.json', BANK, 'new team')]]) {
    configure(...items);
    await reload();
    assert.equal(await verdict('bank team', bankArn), 'Not known');
    assert.match(await verdict('bank team', unread), /Yes|Possibly/);
    assert.equal(await verdict('bank team', shopArn), 'No');
  }
  assert.doesNotMatch(succeeded(await call('lockholm:ReportCustody', {})), /bank team/);

  await callOperator(data, 'RevokeSessions', {});
  await assertAccepted(bankKey, BANK);
  assert.equal(await verdict('bank team', unread), 'No');
  assert.match(await verdict('new team', unread), /Yes|Possibly/);

  declared = facts.filter(({ party }) => party !== 'bank team');
  configure(shop);
  await reload();
  assert.notEqual(await verdict('bank team', bankArn), 'No', 'its declaration is gone too');
});

test('a reload reads the file again, and keeps the old keys if the file is damaged', async () => {
  writeKeys('shop.json', nextKey);
  await assertRefused(nextKey, SHOP);
  await reload();
  await assertAccepted(nextKey, SHOP);
  await assertRefused(shopKey, SHOP);
  writeFileSync(at('shop.json'), '');
  await assert.rejects(reload(), /shop\.json cannot be used/);
  await assertAccepted(nextKey, SHOP);
  writeKeys('shop.json', nextKey);
});

test('under custodians, staff count as the issuer unless a declared party has supplied the file', async () => {
  await establishCustodians(data);
  assert.match(await verdict('staff', shopArn), /Yes/, 'the access key is older than the rules');
  const { accessKeyId } = credentialsIn(succeeded(await call('iam:ListAccessKeys', {})));
  succeeded(await call('iam:DeleteAccessKey', { AccessKeyId: accessKeyId }));
  await callOperator(data, 'RevokeSessions', {});
  assert.match(await verdict('staff', shopArn), /^Only/);
  for (const supplier of [undefined, 'misspelt team']) {
    configure(item('shop.json', SHOP, supplier));
    await assert.rejects(reload(), /approval: web-identity-keys/);
    await runApproved(data, 'ApproveSettings', {});
    assert.match(await verdict('staff', shopArn), /Yes|Possibly/);
  }
});

test('under custodians, a changed file is used only when its fingerprint is approved', async () => {
  writeKeys('shop.json', shopKey);
  await assert.rejects(reload(), /approval: web-identity-keys/);
  await server.stop();
  server = await start();
  await assertRefused(shopKey, SHOP);
  await assertAccepted(nextKey, SHOP);

  const request = signedBy(await draft(data, 'ApproveSettings', {}), 'ana', 'ben');
  assert.ok(request.statement.effects.join().includes(hash('sha256', readFileSync(at('shop.json')))));
  writeKeys('shop.json', bankKey);
  await assert.rejects(reload(), /approval: web-identity-keys/);
  await assert.rejects(runFile(data, request), /what the approvers read/);
  await assertRefused(bankKey, SHOP);

  await runApproved(data, 'ApproveSettings', {});
  await assertAccepted(bankKey, SHOP);
  await assertRefused(nextKey, SHOP);
});

test('under custodians, a supplier counts from its approval, and after its file is removed', async () => {
  configure(item('shop.json', SHOP, 'new team'));
  await assert.rejects(reload(), /approval: web-identity-keys/);
  await runApproved(data, 'ApproveSettings', {});
  const asPod = { credentials: credentialsIn(await signIn(bankKey, SHOP)) };
  const encrypted = succeeded(await call('kms:Encrypt', { KeyId: shopArn, Plaintext: 'eA==' }, asPod));
  succeeded(await call('kms:Decrypt', { CiphertextBlob: JSON.parse(encrypted).CiphertextBlob }, asPod));
  configure();
  await assert.rejects(reload(), /approval: web-identity-keys/);
  await runApproved(data, 'ApproveSettings', {});
  assert.match(await verdict('new team', shopArn), /Yes|Possibly/);
  await callOperator(data, 'RevokeSessions', {});
  assert.equal(await verdict('new team', shopArn), 'Not known');
});
