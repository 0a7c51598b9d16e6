/**
 * A government keeps what it could obtain from a party while it had jurisdiction.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { SERVER, Site } from './changing-site.ts';

const kms = await startKms();
after(() => kms.stop());
await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'company', created: 0 });

const [US, JAPAN, GERMANY] = ['US government', 'JP government', 'German government'];
/** No party is ever under this jurisdiction, so this government must always get "No". */
const CONTROL = 'BR government';

test('the owner’s earlier government counts until the keys and sessions of that time are replaced', async () => {
  const site = new Site(kms).declareAll();
  site.sessionsRevoked = kms.clock.time;
  const key = await site.createKey();
  const later = await site.declare(SERVER, { jurisdiction: 'Japan' }).createKey();
  for (const subject of [key, later])
    assert.deepEqual(await site.levels(subject, GERMANY, 'external-principals', CONTROL), [
      'not-known',
      'no',
      'no',
    ]);
  assert.match(
    (await site.ask(GERMANY, key)).because,
    /once had jurisdiction over the owner, who could once copy/,
  );
  site.sessionsRevoked = kms.clock.time;
  assert.deepEqual(await site.levels(later, GERMANY), ['no']);
});

test('a customer’s earlier government keeps the original of an imported key', async () => {
  const site = new Site(kms).declareAll().declare(SERVER, { selfHosted: 'no', jurisdiction: 'owner=US' });
  const key = await site.importKey();
  site.declare(SERVER, { jurisdiction: 'owner=Japan' });
  assert.deepEqual(await site.levels(key, US, CONTROL), ['not-known', 'no']);
  assert.deepEqual(await site.levels(await site.createKey(), US), ['no']);
});

test('an earlier government keeps the shares of HSM administrators', async () => {
  const role = ['Ann', 'Bob', 'Cem'].map((name) => `${name}=hsm-administrator`);
  const site = new Site(kms).declareAll().declare(SERVER, { role, jurisdiction: ['Ann=US', 'Bob=US'] });
  const quorum = { size: 2, since: 1, hasGivenPasswords: false, holderSince: 1 };
  const cluster = await site.createCluster(false, { quorum });
  site.declare(SERVER, { jurisdiction: 'Ann=Germany' });
  assert.deepEqual(await site.levels(cluster, US, CONTROL), ['permanently', 'no']);
});

test('a government keeps the credentials of a partner that has left its jurisdiction', async () => {
  const id = '444455556666';
  await overwriteRow(kms.rows, 'account', id, { id, name: 'partner', created: 0 });
  const site = new Site(kms)
    .declareAll()
    .declare(SERVER, { role: 'partner=other-account', jurisdiction: 'partner=US' });
  site.declare(SERVER, { jurisdiction: 'partner=Japan' });
  const Statement = [{ Effect: 'Allow', Principal: { AWS: [ACCOUNT, id] }, Action: 'kms:*', Resource: '*' }];
  const shared = await site.createKey({ Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  assert.deepEqual(await site.levels(shared, US, JAPAN, CONTROL), ['not-known', 'until-revoked', 'no']);
  assert.deepEqual(await site.levels(await site.createKey(), US), ['no']);
  assert.equal(
    (await site.ask(US, shared)).because,
    'The US government once had jurisdiction over partner, who had credentials that may still work.',
  );
});

test('a government keeps the backup of a holder who has left its jurisdiction', async () => {
  const site = new Site(kms).declareAll().declare(SERVER, { holder: 'seal=Kim', jurisdiction: 'Kim=US' });
  const key = await site.createKey();
  site.createBackup({ where: 'moved', holders: ['Kim'] });
  site.declare(SERVER, { jurisdiction: 'Kim=Japan' });
  assert.deepEqual(await site.levels(key, US, JAPAN, CONTROL), ['not-known', 'permanently', 'no']);
});

test('a jurisdiction that an account has removed counts until its removal', async (t) => {
  const account = { id: ACCOUNT, name: 'company', created: 0 };
  t.after(() => overwriteRow(kms.rows, 'account', ACCOUNT, account));
  const site = new Site(kms).declareAll();
  const key = await site.createKey();
  const formerJurisdictions = [{ jurisdiction: 'US', until: kms.clock.time + 1 }];
  await overwriteRow(kms.rows, 'account', ACCOUNT, { ...account, formerJurisdictions });
  const later = await site.createKey();
  assert.deepEqual(await site.levels(key, US, CONTROL), ['not-known', 'no']);
  assert.deepEqual(await site.levels(later, US), ['no']);
});

test('a jurisdiction that another account of the owner has removed keeps that account’s credentials', async () => {
  const id = '777788889999';
  const site = new Site(kms).declareAll().declare(SERVER, { selfHosted: `${ACCOUNT},${id}` });
  const formerJurisdictions = [{ jurisdiction: 'US', until: kms.clock.time }];
  await overwriteRow(kms.rows, 'account', id, { id, name: 'branch', created: 0, formerJurisdictions });
  const Statement = [{ Effect: 'Allow', Principal: { AWS: [ACCOUNT, id] }, Action: 'kms:*', Resource: '*' }];
  const shared = await site.createKey({ Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  assert.deepEqual(await site.levels(shared, US, CONTROL), ['not-known', 'no']);
});
