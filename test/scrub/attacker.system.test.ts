/** An attacker can write to the database, and keep the backup from getting the latest changes. */
import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import { startSite } from '../backup/site.ts';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { flipped, followRecover, openDatabase, recover, rowsIn, scrub, writeRow } from './estate.ts';

await fileNeedsOneServer('edits the database of one server');
const site = await startSite(['--admin-listen', '127.0.0.1:0']);
after(() => site[Symbol.asyncDispose]());
const { call, s3, kms } = site;
const data = site.path('data');
const TAMPERED = { refusesRows: true };

const rowOf = (table: string, id: string): Row =>
  rowsIn(data).find((row) => row.table === table && row.id.endsWith(id)) ??
  assert.fail(`no row ${table} ${id}`);
const damage = (row: Row): void => writeRow(data, { ...row, content: flipped(row.content, 100) });
const encrypts = async (KeyId: string) =>
  (await call('kms:Encrypt', { KeyId, Plaintext: 'AAAA' })).status === 200;

const UserName = 'intruder';
succeeded(await call('iam:CreateUser', { UserName }));
const PolicyDocument = policyOf({ Effect: 'Allow', Action: '*', Resource: '*' });
succeeded(await call('iam:PutUserPolicy', { UserName, PolicyName: 'all', PolicyDocument }));
const credentials = credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName })));
const disabled: string = (await kms('CreateKey')).KeyMetadata.KeyId;
const untouched: string = (await kms('CreateKey')).KeyMetadata.KeyId;
for (const key of ['overwritten', 'untouched']) succeeded(await s3('PUT', `/files/${key}`, { body: 'old' }));
await site.saved();

test('a start repairs the rows that it needs, and a read has its row repaired without a command', async () => {
  await site.server().stop();
  for (const row of rowsIn(data)) if (['setting', 'account'].includes(row.table)) damage(row);
  for (const row of [rowOf('key', untouched), rowOf('object', 'untouched')]) damage(row);
  await site.use('data', undefined, TAMPERED);
  await waitFor(
    'the untouched key and object to work',
    async () => (await encrypts(untouched)) && (await s3('GET', '/files/untouched')).text === 'old',
  );
  const { AdminEndpoint } = await callOperator(data, 'GetStatus', {});
  assert.match(
    await (await fetch(`${AdminEndpoint}/metrics`)).text(),
    /repairs_total\{side="server"\} [1-9]/,
  );
  const events = await lockholm(['audit', 'tail', '--json', '--event', 'DataRepaired', '--data', data]);
  assert.match(events.stdout, /row setting /);
});

test('a repaired row that affects authorization raises an alert until it is acknowledged', async () => {
  const alert = async () =>
    (await callOperator(data, 'GetStatus', {})).Problems.find(({ Alert }) => Alert === 'RowsRefused');
  const acknowledge = async () => assert.equal((await scrub(data, '--acknowledge')).code, 0);
  const damageAndRepair = async (table: string, id: string) => {
    await site.saved();
    damage(rowOf(table, id));
    assert.equal((await scrub(data)).code, 0);
  };
  // An earlier process has repaired the settings.
  assert.match((await alert())?.Detail ?? '', /setting/);
  await acknowledge();
  await damageAndRepair('object', 'untouched');
  assert.equal(await alert(), undefined);
  await damageAndRepair('key', untouched);
  await damageAndRepair('setting', 'repaired-rows');
  assert.match((await alert())?.Detail ?? '', /rows of key/);
  await acknowledge();
  using database = openDatabase(data);
  database.prepare("DELETE FROM row WHERE tbl = 'key' AND id = ?").run(rowOf('key', untouched).id);
  // No call has read the missing key yet, and the backup has its only copy.
  const pruned = await lockholm(['backup', 'prune', '--now', '--yes', '--data', data]);
  assert.match(pruned.stderr, /contradict the audit log/);
  await followRecover(data);
  assert.match((await alert())?.Detail ?? '', /rows of key/);
  await acknowledge();
  assert.equal(await alert(), undefined);
});

test('damaging a row does not bring back its earlier state from a backup that lags', async () => {
  const targets = [
    ['access-key', credentials.accessKeyId],
    ['key', disabled],
    ['object', 'overwritten'],
  ] as const;
  const current = () => targets.map(([table, id]) => rowOf(table, id));
  const earlier = current();
  renameSync(site.path('repo'), site.path('away'));
  succeeded(await s3('PUT', '/files/overwritten', { body: 'new' }));
  await kms('DisableKey', { KeyId: disabled });
  succeeded(
    await call('iam:UpdateAccessKey', { UserName, AccessKeyId: credentials.accessKeyId, Status: 'Inactive' }),
  );
  await site.server().kill();
  const [accessKey = assert.fail(), key = assert.fail(), object = assert.fail()] = current();
  // The deciding rows get the parts that would be a second witness for any other row.
  writeRow(data, { ...accessKey, mac: earlier[0]?.mac ?? assert.fail() });
  writeRow(data, { ...(earlier[1] ?? assert.fail()), mac: key.mac });
  damage(object);
  renameSync(site.path('away'), site.path('repo'));
  await site.use('data', undefined, TAMPERED);

  const { code, Damage } = await scrub(data);
  assert.deepEqual([code, Damage.map(({ State }) => State)], [1, ['lost', 'lost', 'lost']]);
  assert.notEqual((await call('kms:ListKeys', {}, { credentials })).status, 200);
  assert.deepEqual([await encrypts(disabled), await encrypts(untouched)], [false, true]);
  assert.notEqual((await s3('GET', '/files/overwritten')).status, 200);
  const status = await lockholm(['status', '--details', '--data', data]);
  assert.deepEqual([status.code, /DataDamaged.*rows of the server/.test(status.stdout)], [1, true]);
});

test('the printed step marks the rows without a good copy as lost, and revives nothing', async () => {
  assert.match((await recover(data, '--rows', 'other', '--yes')).stderr, /No row was accepted/);
  await followRecover(data);
  await site.use('data', undefined, TAMPERED);
  const { code, stderr, Damage } = await scrub(data);
  assert.deepEqual([code, Damage], [0, []], stderr);
  assert.notEqual((await call('kms:ListKeys', {}, { credentials })).status, 200);
  assert.equal(await encrypts(disabled), false);
  assert.equal((await s3('GET', '/files/overwritten')).code, 'NoSuchKey');
  await assert.rejects(
    callOperator(data, 'AcceptRows', { Digest: (await callOperator(data, 'CheckRows', {})).Digest }),
    /not the rows/,
  );
});

test('a row that could not be repaired earlier is put back, and not marked as lost, once it can be', async () => {
  const row = rowOf('object', 'untouched');
  damage({ ...row, mac: flipped(row.mac, 100) });
  assert.equal((await scrub(data)).Damage[0]?.State, 'lost');
  damage(row);
  await followRecover(data);
  assert.equal((await s3('GET', '/files/untouched')).text, 'old');
});
