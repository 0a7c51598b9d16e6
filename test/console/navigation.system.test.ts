import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import type { Locator, Page } from 'playwright-core';
import { allProblems } from '../../src/operator/subsystems.ts';
import { checkAccessibility, checkPage, goTo, REGION, startConsole } from '../support/console.ts';
import {
  button,
  choose,
  field,
  link,
  loaded,
  openDialog,
  row,
  sees,
  submit,
} from '../support/console-forms.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium');
const { url, root, newPage, open, json, createUser, server } = await startConsole();

/** Presses Tab until the target has the focus, at most `limit` times, and then Enter or the text. */
async function tabTo(page: Page, target: Locator, limit: number, text = '\n'): Promise<void> {
  await target.waitFor();
  for (let presses = 0; !(await target.evaluate((element) => element.matches(':focus'))); presses++) {
    assert.ok(presses < limit, `${target} is more than ${limit} stops away`);
    await page.keyboard.press('Tab');
  }
  await page.keyboard.type(text);
}

test('an empty account gets the first steps', async (t) => {
  const page = await open(t, '/');
  await sees(page, 'First steps');
  await sees(page, 'The server has no backup');
  await sees(page, 'This account has no keys, and no stored data.');
  await checkPage(page, 'home-empty');
});

test('a way to encrypt is chosen and its key is created by keyboard, and Back skips the finished form', async (t) => {
  const page = await open(t, '/');
  await tabTo(page, button(page, 'Skip to the content'), 1);
  await tabTo(page, link(page, 'Compare encryption options'), 1);
  await page.locator('#content:focus').waitFor();
  // The four choices of the set-up come first, and then the first way with its four answers.
  await tabTo(page, link(page, 'Customer managed key'), 10);
  await page.locator('#content:focus').waitFor();
  await tabTo(page, button(page, 'Next'), 15);
  await tabTo(page, field(page, 'Alias'), 2, 'payroll');
  await tabTo(page, button(page, 'Skip to Review'), 5);
  await tabTo(page, button(page, 'Create key'), 6);
  await sees(page, 'The key was created.');
  await page.getByRole('heading', { name: 'payroll' }).waitFor();
  await page.goBack();
  await page.getByText('The key was created.').first().waitFor({ state: 'hidden' });
  assert.equal(new URL(page.url()).pathname, `/${REGION}/custody/options`);
});

test('mistyped names can be corrected, and a bucket shows that its key is disabled', async (t) => {
  const { KeyMetadata } = await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey');
  const { KeyId } = KeyMetadata;
  await json('kms', 'TrentService.CreateAlias', { AliasName: 'alias/old', TargetKeyId: KeyId });
  const page = await open(t, '/buckets/reports');
  await sees(page, 'NoSuchBucket');
  await button(page, 'Delete bucket').waitFor({ state: 'detached' });
  await goTo(page, '/buckets/_create');
  await field(page, 'Bucket name').fill('My Reports');
  await sees(page, 'A name cannot contain uppercase letters');
  await field(page, 'Bucket name').fill('reports');
  await choose(page, 'KMS key', 'old');
  await button(page, 'Create bucket').click();
  await link(page, 'old').click();
  await submit(await openDialog(page, 'Disable'), 'Disable');
  await link(page, 'Buckets').click();
  await sees(row(page, 'reports'), 'Unusable: disabled');

  await goTo(page, '/custody?subject=reprots');
  await field(page, 'Ask by name').fill('reports');
  await page.keyboard.press('Enter');
  await sees(page, 'This bucket is empty');
});

test('the overview shows the server’s problems, and reports none only if they could be listed', async (t) => {
  const page = await open(t, '/');
  await sees(page, 'BackupStale: the server knows of no complete backup');
  const allClear = page.getByText('The server has no problems.');
  async function answerWith(status: number, json: object): Promise<void> {
    await page.route('**/', (route) =>
      route.request().headers()['x-amz-target']?.endsWith('.ListProblems')
        ? route.fulfill({ status, json })
        : route.continue(),
    );
    await button(page, 'Check again').click();
  }
  const list = (Problems: readonly object[]) =>
    answerWith(200, { Problems, CoversServer: true, Unchecked: ['The recovery folder.'] });
  await list([]);
  await allClear.waitFor();
  await checkPage(page, 'home-no-problem');
  await answerWith(500, { __type: 'InternalFailure', message: 'the list failed' });
  await sees(page, 'the list failed');
  assert.equal(await allClear.count(), 0);

  const kinds = ['BackupFailing', 'HsmsLocked', 'DiskLow', 'CertificateExpiring', 'DrillFailed'];
  const problems = allProblems
    .filter(({ kind }) => kinds.includes(kind))
    .map(({ kind, level, summary, advice }) => ({
      ...{ Kind: kind, Alert: kind, Level: level, Summary: summary, Advice: advice },
      ...{ Count: 1, IsNotice: false, Machine: 'vault' },
      ...(kind !== 'DiskLow' && { Detail: 'what was observed' }),
      ...(kind === 'HsmsLocked' && { Resource: 'cks-1', Region: REGION }),
    }));
  for (const Problems of [problems.slice(0, 1), problems]) {
    await list(Problems);
    for (const { Summary } of Problems) await sees(page, Summary);
    assert.equal(await page.getByText('Act on the machine vault.').count(), Problems.length);
    assert.equal(await allClear.count(), 0);
    await checkPage(page, `home-${Problems.length}-problems`);
  }
  await button(page, 'Open cks-1').click();
  await page.waitForURL('**/keys/stores/cks-1');
});

test('the overview shows a user without permissions what is denied, and no numbers', async (t) => {
  const page = await open(t, '/', await createUser('nobody', []));
  for (const action of ['ListProblems', 'ListCustodyFindings', 'ListEvents'])
    await sees(page, new RegExp(`not authorized to perform: \\w+:${action}`));
  await page.getByRole('definition').getByText('Access denied').nth(2).waitFor();
  assert.doesNotMatch(await page.locator('#content').innerText(), /no problems|First steps|no keys|\b0\b/);
  await checkPage(page, 'home-denied');
});

test('a wrong secret is named as such', async (t) => {
  const page = await newPage(t);
  await page.goto(`${url}/${REGION}/`);
  await field(page, 'Access key ID').fill(root.accessKeyId);
  await field(page, 'Secret access key').fill('wrong');
  await page.keyboard.press('Enter');
  await sees(page, 'The secret access key does not belong to this access key ID.');
});

test('the pages with colours of their own pass axe in dark mode, and each starts at its top', async (t) => {
  const { KeyMetadata } = await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey');
  const question = `subject=${KeyMetadata.KeyId}&who=authority:US&if=own-hsms&if=exported`;
  const page = await open(t, '/');
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.locator('body.awsui-dark-mode').waitFor();
  await sees(page, 'Yes, permanently');
  await checkAccessibility(page);
  await link(page, 'Encryption options').click();
  await sees(page, 'Default encryption');
  await checkAccessibility(page);
  await goTo(page, '/custody');
  await sees(page, 'Fix a finding');
  await checkAccessibility(page);
  await goTo(page, `/custody?${question}&if=stopped`);
  await sees(page, 'The US government can order the provider (jurisdiction not declared) to');
  await sees(page, 'This is a simulation. Nothing has been changed.');
  await checkAccessibility(page);
  await page.evaluate('scrollTo(0, 200)');
  await link(page, 'Custody report').first().dispatchEvent('click');
  await sees(page, 'Fix a finding');
  assert.equal(await page.evaluate('scrollY'), 0);
  await link(page, 'Printable report').click();
  await sees(page, 'What the answers mean and assume');
  assert.equal(await page.getByText('entry )').count(), 0);
  await checkAccessibility(page);
});

test('every page names the permission that is missing, and its other parts work', async (t) => {
  const { KeyId } = (await json<{ KeyMetadata: { KeyId: string } }>('kms', 'TrentService.CreateKey'))
    .KeyMetadata;
  const PolicyArn = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess';
  const page = await open(
    t,
    '/nowhere',
    await createUser('nora', ['kms:GetKeyPolicy', 'iam:AttachUserPolicy']),
  );
  const denial = page.getByText(/not authorized to perform: \w+:\w+/).first();
  async function visit(path: string): Promise<void> {
    await goTo(page, '/nowhere');
    await denial.waitFor({ state: 'detached' });
    await goTo(page, path);
    await assert.doesNotReject(denial.waitFor(), path);
  }
  for (const path of [
    ...['/custody', '/custody/report', `/custody?subject=${KeyId}`, '/usage'],
    ...['/activity', '/activity/key-use', '/activity/operator'],
    ...['/keys', '/keys/aws-managed', '/keys/stores', '/keys/stores/cks-1234567890abcdef0', '/hsms'],
    ...['/volumes', '/volumes/create', '/volumes/snapshots', '/volumes/snapshots/snap-1234567890abcdef0'],
    ...['/access/people', '/access/groups', '/access/groups/any', '/access/roles', '/access/roles/any'],
    ...['/access/policies', `/access/policies/${encodeURIComponent(PolicyArn)}`],
  ])
    await visit(path);

  await visit('/hsms/cluster-aaaaaaaaaaa');
  await button(page, 'Refresh backups').waitFor();
  await visit('/volumes/vol-1234567890abcdef0');
  await button(page, 'Create snapshot').waitFor();
  await visit('/keys/create?origin=AWS_CLOUDHSM');
  await field(page, 'Key store ID').waitFor();
  await visit(`/keys/${KeyId}`);
  await sees(page, 'Enable IAM User Permissions');
  await checkPage(page, 'key-undescribed');
  await button(page, 'Edit policy').click();
  await field(page, 'Policy document').fill('{}');
  await button(page, 'Save policy').click();
  await sees(page, 'not authorized to perform: kms:PutKeyPolicy');
  await sees(page, 'not authorized to perform: kms:DescribeKey');
  assert.equal(await field(page, 'Policy document').inputValue(), '{}');
  await visit('/access/users/nora');
  await loaded(page);
  const dialog = await openDialog(page, 'Attach policy');
  await field(dialog, 'Policy ARN').fill(PolicyArn);
  await submit(dialog, 'Attach');
  const iam = new IAM({ endpoint: server.endpoint, region: REGION, credentials: { ...root } });
  const { AttachedPolicies } = await iam.listAttachedUserPolicies({ UserName: 'nora' });
  assert.equal(AttachedPolicies?.[0]?.PolicyArn, PolicyArn);
});

test('a path of the documentation in a message from the server is a link to that page', async (t) => {
  const page = await open(t, '/access/groups');
  const path = 'docs/operations/recovery.md';
  const json = {
    __type: 'KMSInternalException',
    message: `See ${path}#rows-are-refused, not docs/my/file.md.`,
  };
  await page.route('**/', (route) => route.fulfill({ status: 500, json }));
  await goTo(page, '/keys/any');
  const links = page.getByRole('alert').getByRole('link');
  const [opened] = await Promise.all([page.context().waitForEvent('page'), links.click()]);
  assert.equal(await opened.locator('pre').textContent(), readFileSync(path, 'utf8'));
  // Long lines wrap.
  assert.ok(await opened.evaluate('document.documentElement.scrollWidth <= innerWidth'));
});
