/** Home and "Who could read it". The tests run in order: the first one needs an empty account. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import { temporaryFolder } from '../operator/node.ts';
import { policyOf } from '../support/any-service.ts';
import { checkPage, goTo, startConsole } from '../support/console.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('chromium');
const folder = await temporaryFolder();
const config = join(folder.path, 'lockholm.yaml');
const facts = [
  { fact: 'party', party: 'Example GmbH', kind: 'tenant', owner: 'tenant' },
  { fact: 'party', party: 'Example Cloud', kind: 'host-provider', owner: 'Example Cloud' },
  { fact: 'provider', party: 'Example Cloud', host: 'this' },
  { fact: 'law', party: 'Example Cloud', law: 'US' },
  { fact: 'law', party: 'Example GmbH', law: 'DE' },
].map((fact) => ({ ...fact, 'declared-by': 'the operator', 'declared-at': '2026-11-24' }));
await writeFile(config, JSON.stringify({ facts }));
const { open, json, query, request, createUser } = await startConsole({ args: ['--config', config] });
after(() => folder.remove());

const MARKUP = '<img src=x onerror=alert(1)><b>bold';
const heading = (page: Page, name: string | RegExp) => page.getByRole('heading', { name }).waitFor();
const party = (page: Page, name: string) => page.locator('.readers').getByRole('button', { name });

async function createKey(alias: string, ...accounts: readonly string[]): Promise<string> {
  const Principal = { AWS: ['000000000000', ...accounts] };
  const Policy = policyOf({ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' });
  const { KeyMetadata } = await json<{ KeyMetadata: { Arn: string } }>('kms', 'TrentService.CreateKey', {
    Policy,
  });
  await json('kms', 'TrentService.CreateAlias', {
    AliasName: `alias/${alias}`,
    TargetKeyId: KeyMetadata.Arn,
  });
  return KeyMetadata.Arn;
}

/** Fails if two boxes of the diagram overlap, or if one is outside the window. */
async function checkLayout(page: Page): Promise<void> {
  const nodes = await page.locator('.node').all();
  const boxes = await Array.fromAsync(nodes, async (node) => (await node.boundingBox()) ?? assert.fail());
  for (const [i, a] of boxes.entries()) {
    assert.ok(a.x >= 0 && a.x + a.width <= (page.viewportSize()?.width ?? 0));
    for (const b of boxes.slice(0, i))
      assert.ok(
        a.x >= b.x + b.width || b.x >= a.x + a.width || a.y >= b.y + b.height || b.y >= a.y + a.height,
      );
  }
}

test('an empty account is offered the ways to encrypt', async (t) => {
  const page = await open(t, '/');
  const row = (name: string) => page.getByRole('row', { name }).getByRole('cell');
  assert.equal(await row('Tick the box').first().textContent(), 'Yes, has the key');
  assert.equal(await row('HSMs on your machine, disconnected').first().textContent(), 'No');
  assert.match((await row('HSMs on this server').last().textContent()) ?? '', /^\$2,337/);
  await checkPage(page, 'home-empty');
});

test('Home ranks the findings, and leads to the path of the first', async (t) => {
  const key = await createKey('payroll');
  await createKey('public', '*');
  await request('s3', '/invoices', { method: 'PUT' });
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': key,
  };
  await request('s3', `/invoices/${encodeURIComponent(MARKUP)}`, { method: 'PUT', body: 'x', headers });
  await query('ec2', 'CreateVolume', { Version: '2016-11-15', AvailabilityZone: 'us-east-1a', Size: '1' });

  const page = await open(t, '/');
  await page.getByText('lockholm policy remove-statement').waitFor();
  assert.deepEqual(await page.locator('.findings h3').allTextContents(), [
    'Public',
    'Not encrypted',
    'Seal beside the data',
    'Access key beside the data',
  ]);
  await checkPage(page, 'home');
  await page.getByRole('link', { name: 'See the path' }).click();
  await heading(page, /^Yes, .* can read alias\/public\./);
  await page.locator('.node', { hasText: 'Call kms:Decrypt' }).getByText('Stop it here').waitFor();
  await checkPage(page, 'custody-public');
});

test('an officer asks about parties and countries, tries changes, and prints the report', async (t) => {
  const page = await open(t, '/custody');
  await page.getByRole('link', { name: 'alias/payroll' }).waitFor();
  await checkPage(page, 'custody-subjects');
  await page.getByRole('link', { name: 'alias/payroll' }).click();
  await heading(page, 'Yes, whoever runs this server can read alias/payroll.');
  await party(page, 'Example Cloud').press('Enter');
  await heading(page, 'Yes, Example Cloud can read alias/payroll.');
  await page.getByRole('img', { name: /^Can read: Example Cloud.*Control the machine/ }).waitFor();
  await checkLayout(page);
  await checkPage(page, 'custody');

  await page.getByRole('button', { name: 'Jurisdiction' }).click();
  await page.keyboard.type('Switz');
  await page.getByRole('option', { name: 'Switzerland' }).click();
  await heading(page, /an authority under CH law can read/);
  await checkLayout(page);
  await checkPage(page, 'custody-authority');

  await party(page, 'Example Cloud').click();
  await page.getByLabel('HSMs on my machine').click();
  await party(page, 'Example Cloud').getByText('Can read').waitFor();
  await heading(page, 'Hypothetically: Yes, Example Cloud can read');
  await page.getByLabel('Key store disconnected').click();
  await heading(page, 'Hypothetically: No, Example Cloud cannot read');
  await party(page, 'Example Cloud').getByText('Today: can read').waitFor();
  await page.getByText('may have kept a copy').waitFor();
  await checkLayout(page);
  await checkPage(page, 'custody-what-if');
  await party(page, 'A thief of the disk').click();
  await heading(page, 'Hypothetically: Not alone');
  await checkLayout(page);
  await checkPage(page, 'custody-with-others');
  await page.getByLabel('Key exported to KMS').click();
  await heading(page, 'Hypothetically: Yes, a thief of the disk');
  await page.goBack();
  await heading(page, 'Hypothetically: Not alone');

  await page.getByRole('link', { name: 'Printable report' }).click();
  await heading(page, /Hypothetically: .* any authority/);
  await page.getByRole('button', { name: 'Print' }).click({ trial: true });
  await checkPage(page, 'custody-report');
  await page.emulateMedia({ media: 'print' });
  assert.equal(await page.getByRole('navigation').count(), 0);
  assert.ok(await page.getByText('Hypothetical: nothing has been changed').isVisible());
  const saved = process.env.CONSOLE_SCREENSHOTS;
  if (saved) await page.pdf({ path: join(saved, 'custody-report.pdf'), format: 'A4' });
});

test('markup in a name is text, the diagram fits a phone, and an unknown name is explained', async (t) => {
  const page = await open(t, '/custody');
  await page.setViewportSize({ width: 375, height: 800 });
  await page.getByLabel('Ask by name').fill(`s3://invoices/${MARKUP}`);
  await page.keyboard.press('Enter');
  await page.locator('.node.data').getByText(MARKUP).waitFor();
  assert.equal(await page.locator('main img, main b').count(), 0);
  await checkLayout(page);
  await goTo(page, '/custody?subject=payrol');
  await page
    .getByRole('alert')
    .getByText(/there is no key and no bucket payrol/)
    .waitFor();
});

test('Home stays small with 10,000 keys, whose pages of findings it merges', async (t) => {
  const page = await open(t, '/access/roles');
  // Creating so many keys would take minutes, so the listing is replaced.
  await page.route('**/', (route) => {
    if (!route.request().headers()['x-amz-target']?.endsWith('ListCustodyFindings')) return route.continue();
    const first = Number(route.request().postDataJSON().After ?? 0);
    const names = Array.from({ length: 200 }, (_, i) => `alias/key-${first + i}`);
    const Subjects = names.map((Name) => ({ Name, Label: Name, Kind: 'key', About: 'key', Ability: 'yes' }));
    const Findings = [
      { Rank: 0, Title: 'Public', Text: 'anybody can read', Actor: 'anybody', Subjects: names },
    ];
    const Next = first < 9800 ? String(first + 200) : undefined;
    return route.fulfill({ json: { Subjects, Findings, Omitted: [], Warnings: [], Next } });
  });
  await goTo(page, '/');
  await page.getByText('9,997 more').waitFor();
  assert.ok((await page.locator('main a').count()) < 50);
  await page.getByRole('searchbox').fill('key-9999');
  await page.getByRole('link', { name: 'alias/key-9999' }).waitFor();
});

test('a restricted user sees what is allowed, and what is denied', async (t) => {
  const page = await open(t, '/', await createUser('reader', ['lockholm:DescribeCustody']));
  await page.getByRole('alert').getByText('lockholm:ListCustodyFindings').waitFor();
  await goTo(page, '/custody?subject=payroll');
  await party(page, 'Example Cloud').getByText('Can read').waitFor();
  await page.getByRole('alert').getByText('lockholm:AskCustody').waitFor();
  await checkPage(page, 'custody-denied');
  await goTo(page, '/custody/ways');
  await page.getByRole('alert').getByText('lockholm:CompareEncryption').waitFor();
});

test('an earlier answer is not shown when the question now fails', async (t) => {
  const subject = await createKey('asked-twice');
  const path = `/custody?${new URLSearchParams({ subject })}`;
  const page = await open(t, path, await createUser('asker', ['lockholm:*']));
  await page.locator('.headline').waitFor();
  await goTo(page, '/nothing');
  await heading(page, 'Page not found');
  const PolicyDocument = policyOf({ Effect: 'Deny', Action: '*', Resource: '*' });
  await query('iam', 'PutUserPolicy', { UserName: 'asker', PolicyName: 'none', PolicyDocument });
  await goTo(page, path);
  await page.getByText('Access denied').or(page.locator('.headline')).first().waitFor();
  assert.equal(await page.locator('.headline, .readers').count(), 0);
});
