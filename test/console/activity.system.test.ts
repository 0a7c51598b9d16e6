import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { pathTo, s3Caller } from '../s3/s3-raw.ts';
import { policyOf } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { apiOf, checkPage, credentialsIn, goTo, startConsole } from '../support/console.ts';
import { button, field, link, row, sees } from '../support/console-forms.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { requirePrograms } from '../support/programs.ts';
import { startCarelessWitness } from '../support/witness.ts';

await requirePrograms('chromium');
const { server, open, json, query, request, createUser } = await startConsole();
const MARKUP = '<img src=x onerror=alert(1)><b>bold';

const created = await json<{ KeyMetadata: { Arn: string } }>('kms', 'TrentService.CreateKey', {
  Description: MARKUP,
});
const encryption = { KeyId: created.KeyMetadata.Arn, Plaintext: 'eA==' };
const app = apiOf(server, await createUser('app', ['kms:Encrypt']));
for (let i = 0; i < 3; i++) await app.json('kms', 'TrentService.Encrypt', encryption);
await json('kms', 'TrentService.GenerateDataKey', { KeyId: encryption.KeyId, KeySpec: 'AES_256' });
await assert.rejects(
  app.json('kms', 'TrentService.DisableKey', { KeyId: encryption.KeyId }),
  /AccessDeniedException/,
);

test('the log is filtered, and shows a record as text', async (t) => {
  const page = await open(t, '/activity');
  await page.getByRole('button', { name: 'CreateKey' }).waitFor();
  await checkPage(page, 'log');
  await page.getByRole('button', { name: 'CreateKey' }).click();
  await page.getByRole('dialog').getByText(MARKUP).waitFor();
  assert.equal(await page.locator('[role=dialog] :is(img, b)').count(), 0);
  await page.getByRole('dialog').getByRole('button').first().press('Escape');

  await page.getByRole('button', { name: 'Show' }).click();
  await page.getByRole('option', { name: 'Failed calls' }).click();
  await page.getByRole('button', { name: 'CreateKey' }).waitFor({ state: 'detached' });
  await page.getByRole('row', { name: /DisableKey.*user\/app.*AccessDenied/ }).waitFor();
  await page.getByRole('button', { name: 'DisableKey' }).click();
  await page
    .getByRole('dialog')
    .getByText(/^No identity-based policy allows kms:DisableKey on /)
    .waitFor();
  await checkPage(page, 'log-denial');
  await page.getByRole('dialog').getByRole('button').first().press('Escape');
  await page.getByLabel('Event name').fill('Decrypt');
  await page.keyboard.press('Enter');
  await page.getByText('No event of the kind “Failed calls” matches the filters.').waitFor();
  assert.match(page.url(), /show=failures&name=Decrypt$/);
  await link(page, 'Search all events').click();
  await page.getByText('No event matches the filters.').waitFor();
});

test('the chart and the table count the uses of keys', async (t) => {
  const page = await open(t, '/activity/key-use');
  await page.getByRole('heading', { name: 'Calls (4)' }).waitFor();
  await page.getByRole('row', { name: /user\/app .* Encrypt 3/ }).waitFor();
  await checkPage(page, 'key-use');
  await page.getByLabel('Resource').fill('ffffffff-none');
  await page.keyboard.press('Enter');
  await page.getByText('No use of a key matches the filters.').first().waitFor();
});

test('Key use scans once, stops after a fixed number of pages, and continues on request', async (t) => {
  const page = await open(t, '/activity');
  const tokens: unknown[] = [];
  // The log seems to have eight pages, each with the server's real counts.
  await page.route('**', async (route) => {
    if (!route.request().headers()['x-amz-target']?.endsWith('.CountEvents')) return route.fallback();
    tokens.push(route.request().postDataJSON().NextToken);
    const { Counts } = await json<{ Counts: object[] }>('lockholm', 'Lockholm.CountEvents', {
      ...route.request().postDataJSON(),
      NextToken: undefined,
    });
    return route.fulfill({
      headers: { 'access-control-allow-origin': '*' },
      json: { Counts, NextToken: tokens.length < 8 ? `${tokens.length}` : undefined },
    });
  });
  await link(page, 'Key use').click();
  await page.getByRole('heading', { name: 'Calls (24+)' }).waitFor();
  await sees(page, /These figures cover the calls since .* are not counted yet/);
  assert.deepEqual(tokens, [undefined, '1', '2', '3', '4', '5']);
  await checkPage(page, 'key-use-partial');
  await button(page, 'Count earlier calls').click();
  await page.getByRole('heading', { name: 'Calls (32)' }).waitFor();
  await page.getByRole('row', { name: /user\/app .* Encrypt 24/ }).waitFor();
  assert.equal(await button(page, 'Count earlier calls').count(), 0);
});

test('Key use finds the callers of a key by its alias, and says if there is no such alias', async (t) => {
  await json('kms', 'TrentService.CreateAlias', {
    AliasName: 'alias/payroll',
    TargetKeyId: encryption.KeyId,
  });
  const page = await open(t, '/activity/key-use?resource=alias/payrol');
  await sees(page, 'There is no alias alias/payrol in us-east-1');
  await field(page, 'Resource').fill('alias/payroll');
  await button(page, 'Filter').click();
  await page.getByRole('row', { name: /user\/app .* Encrypt 3/ }).waitFor();
  await page.getByRole('row', { name: /root .* GenerateDataKey 1/ }).waitFor();
  const { stdout } = await lockholm(['audit', 'who', 'alias/payroll', '--data', server.data]);
  assert.match(stdout, /user\/app .*Encrypt 3/);
  assert.match(stdout, /:root .*GenerateDataKey 1/);
});

test('Key use counts each caller once, leads to denied calls, and explains a refused filter once', async (t) => {
  const { Arn: KeyId } = (await json<typeof created>('kms', 'TrentService.CreateKey')).KeyMetadata;
  await json('kms', 'TrentService.CreateAlias', { AliasName: 'alias/archive', TargetKeyId: KeyId });
  await json('kms', 'TrentService.GenerateDataKeyPair', { KeyId, KeyPairSpec: 'ECC_NIST_P256' });
  await json('kms', 'TrentService.GenerateDataKeyWithoutPlaintext', { KeyId, KeySpec: 'AES_128' });
  const denied = apiOf(server, await createUser('denied', []));
  await assert.rejects(
    denied.json('kms', 'TrentService.GenerateDataKeyWithoutPlaintext', { KeyId, KeySpec: 'AES_128' }),
    /AccessDenied/,
  );
  const page = await open(t, '/activity/key-use?resource=alias/archive');
  await row(page, 'GenerateDataKeyWithoutPlaintext').waitFor();
  await page.getByRole('heading', { name: 'Callers (1)' }).waitFor();
  await sees(page, 'A denied call uses no key');
  await link(page, 'Show failed calls').click();
  await sees(row(page, 'user/denied'), 'alias/archive');
  await checkPage(page, 'log-alias');

  await goTo(page, '/activity/key-use?resource=s3://vault');
  await sees(page, 'Key use cannot be searched by a bucket or an object.');
  await page.getByRole('table', { name: 'Callers' }).waitFor({ state: 'detached' });
  assert.doesNotMatch(await page.locator('main').innerText(), /Error code|Try again/);
});

/** Follows the pages, because a slow search can return a page that is short or empty. */
async function namesOfEvents(Filter: object, token?: string): Promise<readonly string[]> {
  const { Events, NextToken } = await json<{ Events: { Name: string }[]; NextToken?: string }>(
    'lockholm',
    'Lockholm.ListEvents',
    { Filter, NextToken: token },
  );
  return [...Events.map(({ Name }) => Name), ...(NextToken ? await namesOfEvents(Filter, NextToken) : [])];
}

test('the log is filtered by names as its table shows them, and as commands take them', async (t) => {
  const Statement = [{ Effect: 'Allow', Principal: { AWS: FIRST_ACCOUNT }, Action: 'sts:AssumeRole' }];
  const AssumeRolePolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await query('iam', 'CreateRole', { RoleName: 'batch', Path: '/jobs/', AssumeRolePolicyDocument });
  const RoleArn = `arn:aws:iam::${FIRST_ACCOUNT}:role/jobs/batch`;
  const starter = apiOf(server, await createUser('starter', ['sts:AssumeRole']));
  for (const RoleSessionName of ['night', 'day']) {
    const session = credentialsIn(await starter.query('sts', 'AssumeRole', { RoleArn, RoleSessionName }));
    await assert.rejects(
      apiOf(server, session).json('kms', 'TrentService.ListKeys'),
      /AccessDeniedException/,
    );
  }
  for (const path of ['/vault', '/vault/a.txt', '/vault/2026/b.txt', '/vault-2', '/vault-2/a.txt'])
    await request('s3', path, { method: 'PUT' });

  const ofRole = ['ListKeys', 'ListKeys'];
  const ofApp = ['DisableKey', 'Encrypt', 'Encrypt', 'Encrypt'];
  const ofVault = ['PutObject', 'PutObject', 'CreateBucket'];
  const cases = [
    ['Caller', 'Principal', RoleArn, ofRole],
    ['Caller', 'Principal', 'role/batch', ofRole],
    ['Caller', 'Principal', 'assumed-role/batch/night', ['ListKeys']],
    ['Caller', 'Principal', 'user/app', ofApp],
    ['Caller', 'Principal', 'app', ofApp],
    ['Resource', 'Resource', 'vault/a.txt', ['PutObject']],
    ['Resource', 'Resource', 's3://vault', ofVault],
    ['Resource', 'Resource', 's3://vault/2026/', ['PutObject']],
    ['Resource', 'Resource', 'vault', ofVault],
    ['Event name', 'Name', 'GenerateDataKey', ['GenerateDataKey']],
    ['Event name', 'Name', 'encrypt', ['Encrypt', 'Encrypt', 'Encrypt']],
  ] as const;
  const page = await open(t, '/activity');
  for (const [label, member, text, names] of cases) {
    assert.deepEqual(await namesOfEvents({ [member]: text }), names, text);
    await field(page, label).fill(text);
    await button(page, 'Filter').click();
    await page.waitForURL((url) => [...url.searchParams.values()].includes(text));
    await page.getByRole('heading', { name: `Events (${names.length})` }).waitFor();
    await row(page, names[0]).first().waitFor();
    await field(page, label).fill('');
  }
});

test("the server's own actions are not shown as those of AWS, except in the exact record", async (t) => {
  await json('kms', 'TrentService.DescribeKey', { KeyId: 'alias/aws/ebs' });
  const page = await open(t, '/activity');
  const own = page.getByRole('row', { name: /CreateKey.*this server/ });
  await own.getByRole('button').click();
  await page.getByText('The server performed this action itself.').waitFor();
  assert.doesNotMatch(await page.locator('body').innerText(), /AWS Internal|amazonaws/);
  await checkPage(page, 'log-internal');
  await page.getByRole('button', { name: "Record in CloudTrail's format" }).click();
  await page.getByText('"sourceIPAddress": "AWS Internal"').waitFor();
  assert.match(
    (await lockholm(['audit', 'tail', '--data', server.data])).stdout,
    /CreateKey.*\(this server\)/,
  );
});

test('a legal order appears with its approvers', async (t) => {
  const page = await open(t, '/activity/operator');
  await page.getByText('This server has no custodians').waitFor();
  await page.getByText('None. Only a checkpoint that you saved').waitFor();
  const witness = await startCarelessWitness();
  t.after(witness.stop);
  await establishCustodians(server.data, {
    witnesses: [{ key: witness.key, url: witness.url }],
    cosignatures: 1,
  });
  await request('s3', '/mail', { method: 'PUT' });
  await request('s3', '/mail/a', { method: 'PUT', body: 'x' });
  const Recipient = await identityToRecipient(await generateIdentity());
  const order = await callOperator(server.data, 'OpenOrder', {
    AccountId: FIRST_ACCOUNT,
    Authority: 'Example Court',
    Jurisdiction: 'US',
    Basis: MARKUP,
    DocumentHash: '0'.repeat(64),
    Recipient,
    Scope: ['s3://mail'],
  });
  await runApproved(server.data, 'ProduceOrder', order);

  const later = await open(t, '/activity/operator');
  await later
    .getByRole('row', { name: /Example Court \(US\).*ben, dee/ })
    .getByText(MARKUP)
    .waitFor();
  await later.getByText(/^lockholm\/.*\+/).waitFor();
  await later.getByText('witness.test has cosigned it').waitFor();
  await checkPage(later, 'operator');
  await later.getByRole('button', { name: 'ProduceOrder' }).click();
  await later.getByRole('dialog').getByText('ana, ben, dee').waitFor();

  witness.status = 500;
  // The witness may have cosigned every entry so far, and is asked again only if there is a new one.
  await json('kms', 'TrentService.Encrypt', encryption);
  await callOperator(server.data, 'CreateCheckpoint', {});
  const refused = await open(t, '/activity/operator');
  await refused.getByText('witness.test has not cosigned it').waitFor();
  await refused.getByText(/Its last cosignature, of .* entries behind/).waitFor();
});

test('a restricted user is told what is denied', async (t) => {
  const page = await open(t, '/activity', await createUser('nobody', []));
  const pages = { '': 'ListEvents', '/key-use': 'CountEvents', '/operator': 'ListOrders' };
  for (const [path, action] of Object.entries(pages)) {
    await goTo(page, `/activity${path}`);
    await page.getByRole('alert').getByText(`lockholm:${action}`).first().waitFor();
  }
});

test('a batch shows its objects and its denials, and a dry run is marked', async (t) => {
  const s3 = s3Caller(server);
  const keys = ['gone', MARKUP];
  await s3('PUT', '/papers');
  for (const key of keys) await s3('PUT', pathTo('papers', key), { body: 'x' });
  const Resource = 'arn:aws:s3:::papers/<*';
  const keep = { Sid: 'Keep', Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource };
  await s3('PUT', '/papers?policy', { body: policyOf(keep) });
  const body = `<Delete>${keys.map((key) => `<Object><Key><![CDATA[${key}]]></Key></Object>`).join('')}</Delete>`;
  await s3('POST', '/papers?delete', { body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });
  await assert.rejects(json('kms', 'TrentService.Encrypt', { ...encryption, DryRun: true }), /DryRun/);

  const page = await open(t, '/activity?show=failures');
  await page
    .getByRole('row', { name: /DeleteObjects.*<b>bold AccessDenied papers\/gone.*Partly denied/ })
    .waitFor();
  await checkPage(page, 'log-batch');
  await button(page, 'DeleteObjects').click();
  await page
    .getByRole('dialog')
    .getByText(/Denied objects: 1 of 2.*statement Keep/s)
    .waitFor();
  await goTo(page, '/activity?resource=s3://papers/gone');
  await page.getByRole('row', { name: /DeleteObjects.*papers\/gone.*Success/ }).waitFor();
  await goTo(page, '/activity?name=Encrypt');
  await page.getByRole('row', { name: /Encrypt.*Dry run/ }).waitFor();
});
