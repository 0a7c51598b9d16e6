/** Home and "Custody report". The tests run in order. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import { anyCaller, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { checkPage, goTo, startConsole } from '../support/console.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await requirePrograms('chromium');
const folder = await temporaryFolder();
const config = join(folder.path, 'lockholm.yaml');
const facts = [
  { fact: 'party', party: 'Example GmbH', kind: 'tenant', owner: 'tenant' },
  { fact: 'party', party: 'Example Cloud', kind: 'host-provider', owner: 'Example Cloud' },
  { fact: 'provider', party: 'Example Cloud', host: 'this' },
  { fact: 'jurisdiction', party: 'Example Cloud', jurisdiction: 'US' },
  { fact: 'jurisdiction', party: 'owner', jurisdiction: 'DE' },
  { fact: 'selfhosted', account: '000000000000' },
].map((fact) => ({ ...fact, 'declared-by': 'the operator', 'declared-at': '2026-11-24' }));
await writeFile(config, JSON.stringify({ facts }));
const { server, open, json, query, request, createUser } = await startConsole({ args: ['--config', config] });
after(() => folder.remove());

const MARKUP = '<img src=x onerror=alert(1)><b>bold';
const heading = (page: Page, name: string | RegExp) => page.getByRole('heading', { name }).waitFor();
const answer = (page: Page, text: string | RegExp) =>
  page.locator('.panel').getByText(text).first().waitFor();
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

async function choose(page: Page, label: string, option: string): Promise<void> {
  await page.getByRole('button', { name: label }).click();
  await page.getByRole('option', { name: option }).first().click();
}

/** Fails if a verdict in a table reaches beyond its cell, or beyond a phone's screen. */
async function checkVerdictsOnPhone(page: Page): Promise<void> {
  const before = page.viewportSize() ?? assert.fail();
  await page.setViewportSize({ width: 375, height: 800 });
  const fits = `(() => {
    const right = (element) => element.getBoundingClientRect().right;
    const shown = [...document.querySelectorAll('table .verdict > :last-child')].filter(right);
    return shown.length > 0 && shown.every((each) => right(each) <= Math.min(375, right(each.closest('th, td'))));
  })()`;
  await waitFor('the verdicts to fit', () => page.evaluate<boolean>(fits));
  await page.setViewportSize(before);
}

test('the comparison says what to choose and why, and marks a "what if"', async (t) => {
  const page = await open(t, '/custody/options');
  const blocks = (level: string) => page.locator(`.options td.${level}`);
  await answer(page, /^Yes, permanently\. The US government can order Example Cloud to copy the key/);
  await page.getByText('without your cooperation, choose “Lockholm on your own machine”').waitFor();
  await answer(page, /^Run Lockholm on your own premises.*becomes No\./);
  await page.getByRole('definition').getByText('until their access is revoked').waitFor();
  // The exported key shares a cell with the other keys in KMS, and not with the custom key store.
  assert.equal(await blocks('permanently').first().getAttribute('rowspan'), '4');
  await page.getByRole('row', { name: /custom key store.*AWS states.*hardware HSM/ }).waitFor();
  await page.getByRole('rowheader', { name: /Custom key store on this server.*\$2,337/ }).waitFor();
  await checkPage(page, 'comparison');
  await page.getByRole('button', { name: 'Show the steps' }).click();
  await page.getByText('lockholm init --public-url').waitFor();
  await blocks('until-revoked').getByRole('button').first().click();
  await answer(page, /^Yes, until revoked\. The key stays in your HSMs, but Example Cloud can use it/);
  await page.getByRole('button', { name: 'Show the path' }).click();
  await page.getByRole('img', { name: /^Yes, until revoked: Example Cloud/ }).waitFor();
  await checkPage(page, 'comparison-path');

  await choose(page, 'Where does the machine stand?', 'On our premises');
  await page.getByText('This is a preview').waitFor();
  await page
    .getByText('The German government can seize a server on your premises and read the data')
    .waitFor();
  // The earlier provider still counts, so its government remains the first concern.
  await answer(page, /^What if: US government/);
  await checkPage(page, 'comparison-what-if');
  await page.getByRole('button', { name: 'Reset' }).click();
  await page.getByRole('link', { name: 'Ask about others' }).click();
  await heading(page, 'Who can read a new key without your cooperation?');
  await party(page, 'External principals').waitFor();
});

test('the comparison fits a phone, with one party at a time', async (t) => {
  const page = await open(t, '/custody/options');
  await page.setViewportSize({ width: 375, height: 800 });
  await choose(page, 'Who could read it', 'Stolen server');
  await answer(page, /Someone who steals the machine can take the key/);
  assert.equal(await page.getByRole('columnheader').count(), 2);
  const parts = ['.conclusion', '.set-up', '.chosen', '.options'];
  const tops = await Array.fromAsync(parts, async (part) => (await page.locator(part).boundingBox())?.y ?? 0);
  assert.deepEqual(
    tops,
    tops.toSorted((a, b) => a - b),
    'the conclusion comes first',
  );
  assert.ok(await page.evaluate('document.documentElement.scrollWidth <= 375'));
});

test('the findings are ranked, and lead to the path of the first', async (t) => {
  const key = await createKey('payroll');
  await createKey('public', '*');
  await request('s3', '/invoices', { method: 'PUT' });
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': key,
  };
  await request('s3', `/invoices/${encodeURIComponent(MARKUP)}`, { method: 'PUT', body: 'x', headers });
  await query('ec2', 'DisableEbsEncryptionByDefault', { Version: '2016-11-15' });
  await query('ec2', 'CreateVolume', { Version: '2016-11-15', AvailabilityZone: 'us-east-1a', Size: '1' });

  const page = await open(t, '/custody');
  await page.getByText('The steps have side effects.').waitFor();
  assert.equal(await page.getByText('Before you start:').count(), 0);
  await page.getByRole('button', { name: 'Show the steps' }).click();
  await page.getByText('lockholm policy remove-statement').waitFor();
  assert.deepEqual(await page.locator('.findings h3').allTextContents(), [
    'Public',
    'Not encrypted',
    'Seal stored with the data',
    'Access key stored with the data',
  ]);
  assert.match(
    await page.locator('main').innerText(),
    /Findings.*Before you start:\s+Everyone whom.*Answers.*More limits/s,
  );
  const row = page.getByRole('row', { name: /alias\/payroll.*s3:\/\/invoices/ });
  await row.getByText('Obtain the key: Yes').first().waitFor();
  await checkPage(page, 'custody-subjects');
  await checkVerdictsOnPhone(page);
  await page.getByRole('link', { name: 'See the path' }).click();
  await heading(page, 'Who can read alias/public without your cooperation?');
  await page.locator('.node', { hasText: 'Call kms:Decrypt' }).getByText('Stop it here').waitFor();
  await checkPage(page, 'custody-public');
});

test('an alias that two Regions have is shown with its Region', async (t) => {
  const call = anyCaller(server);
  for (const region of ['us-east-1', 'eu-west-1']) {
    const { KeyId } = JSON.parse(succeeded(await call('kms:CreateKey', {}, { region }))).KeyMetadata;
    succeeded(await call('kms:CreateAlias', { AliasName: 'alias/twin', TargetKeyId: KeyId }, { region }));
  }
  const page = await open(t, '/custody');
  for (const name of ['alias/twin (us-east-1)', 'alias/twin (eu-west-1)'])
    await page.getByRole('table').getByRole('link', { name }).waitFor();
});

test('the assumption about an imported key names the key once, below the answers, and every column fits 1,440 pixels', async (t) => {
  const env = { AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile, AWS_CONFIG_FILE: server.configFile };
  const [file, alias] = [join(folder.path, 'material'), 'imported_from_the_former_key_manager_in_frankfurt'];
  await writeFile(file, randomBytes(32));
  const { code, stderr } = await lockholm(['key', 'import', alias, file], { env });
  assert.equal(code, 0, stderr);
  const page = await open(t, '/custody');
  await page.setViewportSize({ width: 1440, height: 900 });
  const assumption = page.getByText(`alias/${alias}: This assumes that you imported the key`);
  await assumption.waitFor();
  await page.getByText('Still evaluating').waitFor({ state: 'detached' });
  assert.equal(await page.getByText('This assumes that you imported the key').count(), 1);
  const [answers, below] = [await page.locator('.by-party').boundingBox(), await assumption.boundingBox()];
  assert.ok(answers && below && below.y > answers.y + answers.height);
  const box = await page
    .locator('.by-party')
    .getByRole('columnheader', { name: 'External principals' })
    .boundingBox();
  const frame = await page.locator('.by-party').boundingBox();
  assert.ok(box && frame && box.x + box.width <= frame.x + frame.width, JSON.stringify([box, frame]));
  await checkPage(page, 'custody-imported');
});

test('an officer asks about parties and countries, tries changes, and prints the report', async (t) => {
  const page = await open(t, '/custody');
  await page.getByRole('table').getByRole('link', { name: 'alias/payroll' }).click();
  await answer(page, /^Yes, permanently\. Example Cloud can copy the key/);
  await page.getByRole('img', { name: /^Yes, permanently: Example Cloud.*Control the machine/ }).waitFor();
  assert.equal(await page.locator('.readers button').count(), 6);
  await checkLayout(page);
  await checkPage(page, 'custody');

  await page.getByRole('button', { name: 'Another government' }).click();
  await page.keyboard.type('Switz');
  await page.getByRole('option', { name: 'Switzerland' }).click();
  await answer(page, /^No\. The Swiss government can order no one/);
  await answer(page, /^Not considered: .*requests to other governments/);
  await page.locator('.panel').getByRole('button', { name: 'More limits' }).click();
  await page.getByRole('dialog').getByText('Users’ computers are not considered').waitFor();
  await page.keyboard.press('Escape');
  await checkLayout(page);

  await party(page, 'US government').press('Enter');
  await answer(page, /^Yes, permanently\. The US government/);
  await page.getByLabel('HSMs on another machine of mine').click();
  await answer(page, /^Yes, until revoked\. The key stays in your HSMs/);
  await page.getByLabel('Key store disconnected').click();
  await answer(page, /^Only through you\. Once you reconnect/);
  await party(page, 'US government').getByText('Today: Yes, permanently').waitFor();
  await page.getByText('Nobody kept an earlier copy').waitFor();
  await checkLayout(page);
  await checkPage(page, 'custody-what-if');
  await page.getByRole('button', { name: 'Show everyone' }).click();
  await party(page, 'Someone who steals the machine').click();
  await answer(page, /^Only through you\. Someone who steals the machine can get an encrypted copy/);
  await checkLayout(page);
  await checkPage(page, 'custody-all-parties');
  await page.getByLabel('Key exported to KMS').click();
  await answer(page, /^Yes, permanently\. Someone who steals the machine/);
  await page.goBack();
  await answer(page, /^Only through you\./);

  await goTo(page, '/custody');
  await page.getByRole('link', { name: 'Printable report' }).click();
  await answer(page, /Someone who steals the machine can take the key/);
  await page.getByRole('button', { name: 'Print' }).click({ trial: true });
  await checkPage(page, 'custody-report');
  await checkVerdictsOnPhone(page);
  await page.emulateMedia({ media: 'print' });
  assert.equal(await page.getByRole('navigation').count(), 0);
  const printed = await page.locator('.custody-report').innerText();
  assert.match(
    printed,
    /You run this server on a machine hosted by Example Cloud.*Finding 1: Public.*Your keys and data.*alias\/payroll.*do not consider/s,
  );
  assert.doesNotMatch(
    printed,
    /attacker-with-|attacker-on-|operator-as-one|authority:|data-folder|service-account/,
  );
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

test('the list stays small with 10,000 keys, whose pages of findings it merges', async (t) => {
  const page = await open(t, '/access/roles');
  // Creating so many keys would take minutes, so the listing is replaced.
  await page.route('**/', (route) => {
    if (!route.request().headers()['x-amz-target']?.endsWith('ListCustodyFindings')) return route.continue();
    const first = Number(route.request().postDataJSON().After ?? 0);
    const names = Array.from({ length: 200 }, (_, i) => `alias/key-${first + i}`);
    const Subjects = names.map((Name) => ({
      Name,
      Label: Name,
      Kind: 'key',
      About: 'key',
      Readers: [],
      Assumptions: [],
    }));
    const Findings = [
      { Rank: 0, Title: 'Public', Text: 'anybody can read', Actor: 'anybody', Subjects: names },
    ];
    const Next = first < 9800 ? String(first + 200) : undefined;
    return route.fulfill({ json: { Subjects, Findings, Omitted: [], Warnings: [], Caveats: [], Next } });
  });
  await goTo(page, '/custody');
  await page.getByText('9,997 more').waitFor();
  assert.ok((await page.locator('main a').count()) < 50);
  await page.getByRole('searchbox').fill('key-9999');
  await page.getByRole('link', { name: 'alias/key-9999' }).waitFor();
});

test('a restricted user sees what is allowed, and what is denied', async (t) => {
  const page = await open(t, '/custody/options', await createUser('reader', ['lockholm:DescribeCustody']));
  await page.getByRole('alert').getByText('lockholm:CompareEncryption').waitFor();
  await goTo(page, '/custody?subject=payroll');
  await party(page, 'US government').getByText('Yes, permanently').waitFor();
  await page.getByRole('alert').getByText('lockholm:AskCustody').waitFor();
  await checkPage(page, 'custody-denied');
  await goTo(page, '/custody');
  await page.getByRole('alert').getByText('lockholm:ListCustodyFindings').waitFor();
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

test('a tenant records its own jurisdiction', async (t) => {
  const page = await open(t, '/custody/options');
  await page.getByRole('button', { name: 'Your jurisdiction' }).click();
  await page.keyboard.type('France');
  await page.getByRole('option', { name: 'French law' }).click();
  await page.getByRole('button', { name: 'Save jurisdiction' }).click();
  await page.getByText('This is a preview').waitFor({ state: 'detached' });
  await page.getByRole('columnheader', { name: 'French government' }).waitFor();
  assert.deepEqual(await json('lockholm', 'Lockholm.GetAccountJurisdiction'), {
    Jurisdictions: ['DE', 'FR'],
  });
});
