import assert from 'node:assert/strict';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { JsonLog } from '../../src/base/log.ts';
import { prepareClients } from '../../src/operator/accounts/first-account.ts';
import { accessKeyTable } from '../../src/platform/auth/access-keys.ts';
import { joinChanges, untypedTable } from '../../src/platform/database/table.ts';
import { region, startOperator, type TestOperator } from '../support/operator.ts';
import { readCredentials } from '../system/clients/environment.ts';

const ENDPOINT = 'http://127.0.0.1:4566';
let operator: TestOperator;
let data: string;
let logged: string[] = [];

before(async () => {
  operator = await startOperator();
});
after(() => operator.stop());
/** Each test is a new data folder: its files are elsewhere, and its rows are removed. */
beforeEach(async () => {
  if (data !== undefined) rmSync(data, { recursive: true });
  data = mkdtempSync(join(tmpdir(), 'lockholm-first-'));
  logged = [];
  for (const table of (['account', 'access-key', 'setting'] as const).map(untypedTable)) {
    const rows = await operator.rows.scan(table, '', { limit: 100 });
    await operator.rows.commit(joinChanges(rows.map(table.delete)));
  }
});
after(() => rmSync(data, { recursive: true }));

const prepare = (endpoint = ENDPOINT) => {
  const { rows, events, parts } = operator;
  const log = new JsonLog('info', (line) => logged.push(line));
  return prepareClients({ rows, engine: parts.engine, events, data, endpoint, region, log });
};
const accessKeys = async () => {
  const rows = await operator.rows.scan(accessKeyTable, '', { limit: 100 });
  return Object.fromEntries(rows.map(({ id, value }) => [id, value.status]));
};
const text = (name: string) => readFileSync(join(data, name), 'utf8');
const keyInFile = () => readCredentials(join(data, 'credentials')).accessKeyId;

test('a new data folder gets an account, and client files that only the owner can read', async () => {
  await prepare();
  assert.deepEqual(readdirSync(data).toSorted(), ['config', 'credentials', 'trust-nothing.pem']);
  for (const name of ['config', 'credentials']) {
    assert.equal(statSync(join(data, name)).mode & 0o777, 0o600, name);
  }
  assert.match(
    text('credentials'),
    /^\[default\]\naws_access_key_id = AKIA\w{16}\naws_secret_access_key = \S{40}\n$/,
  );
  assert.match(
    text('config'),
    /^#.*\n\[default\]\nregion = us-east-1\nendpoint_url = http:\/\/127.0.0.1:4566\ns3 =\n {2}signature_version = s3v4\nca_bundle = .*\/trust-nothing.pem\nservices = (\S+)\n\n\[services \1\]\ns3_control =\n {2}endpoint_url = http:\/\/localhost:4566\n$/,
  );
  assert.deepEqual(await accessKeys(), { [keyInFile()]: 'Active' });
  const events = (await operator.journalled()).filter((event) => event.includes(keyInFile()));
  assert.equal(events.length, 1);
  assert.match(events[0] ?? '', /CreateAccount/);
  const { secretAccessKey } = readCredentials(join(data, 'credentials'));
  assert.ok(![...events, ...logged].some((line) => line.includes(secretAccessKey)));
});

test('client files that the user removed are not recreated at the next start', async () => {
  await prepare();
  const keys = await accessKeys();
  for (const name of readdirSync(data)) rmSync(join(data, name));
  await prepare();
  assert.deepEqual(readdirSync(data), []);
  assert.deepEqual(await accessKeys(), keys);
});

/** Where durable-file.ts writes before it renames; a folder there makes it fail. */
const obstacle = (name: string) => join(data, `${name}.${process.pid}.new`);

test('after a crash before the secret was saved, a new access key is created and the lost one disabled', async () => {
  mkdirSync(obstacle('credentials'));
  await assert.rejects(prepare(), /EISDIR/);
  const [lost = ''] = Object.keys(await accessKeys());
  rmdirSync(obstacle('credentials'));
  await prepare();
  assert.notEqual(keyInFile(), lost);
  assert.deepEqual(await accessKeys(), { [lost]: 'Inactive', [keyInFile()]: 'Active' });
  assert.ok(
    (await operator.journalled()).some(
      (event) => event.includes('CreateAccessKey') && event.includes(keyInFile()),
    ),
  );
});

test('after a crash with the secret already saved, the access key is kept', async () => {
  mkdirSync(obstacle('config'));
  await assert.rejects(prepare(), /EISDIR/);
  const kept = text('credentials');
  rmdirSync(obstacle('config'));
  await prepare();
  assert.equal(text('credentials'), kept);
  assert.deepEqual(await accessKeys(), { [keyInFile()]: 'Active' });
  assert.match(text('config'), /endpoint_url/);
});

test('an existing credentials file is kept under another name', async () => {
  writeFileSync(join(data, 'credentials'), '[default]\naws_access_key_id = AKIAMINE\n');
  await prepare();
  const kept = readdirSync(data).find((name) => name.endsWith('.old')) ?? '';
  assert.match(text(kept), /AKIAMINE/);
  assert.match(text('credentials'), /AKIA\w{16}/);
  assert.match(logged.join(''), /it is kept/);
});

test('the config file tracks the endpoint until the user edits it', async () => {
  await prepare();
  await prepare('http://127.0.0.1:9999');
  assert.match(text('config'), /endpoint_url = http:\/\/127.0.0.1:9999\n/);
  // Clients need the public CAs for a server behind a proxy, or with a certificate of the operator's.
  await prepare('https://kms.example.org');
  assert.doesNotMatch(text('config'), /ca_bundle/);
  await prepare('http://127.0.0.1:9999');
  const edited = text('config').replace('127.0.0.1:9999', 'kms.example.org');
  writeFileSync(join(data, 'config'), edited);
  await prepare('http://127.0.0.1:7777');
  assert.equal(text('config'), edited);
  assert.match(logged.join(''), /was edited and does not name this endpoint.*127.0.0.1:7777/);
});

test('an existing config file is kept', async () => {
  writeFileSync(join(data, 'config'), '[default]\nregion = eu-west-1\n');
  await prepare();
  assert.equal(text('config'), '[default]\nregion = eu-west-1\n');
});
