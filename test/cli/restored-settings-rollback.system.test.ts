/** A rollback on a new machine undoes later changes to the settings, except to the facts and to retention. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { parse } from 'yaml';
import { pendingRestorePath } from '../../src/base/files/data-files.ts';
import { lockholm } from '../support/command-line.ts';
import { reservePorts } from '../support/free-address.ts';
import { at, configOf, declared, edit, flagsOf, lose, read, run, start } from './restored-settings-site.ts';

const config = `--config ${configOf('server')}`;
let rollback = '';

test('a rollback keeps the newest declarations and the longest retention, and prints each later change', async (t) => {
  await run([
    ...'init --allow-single-disk yes --jurisdiction DE --provider nobody --admin-listen 127.0.0.1:0 --console-listen off'.split(
      ' ',
    ),
    ...flagsOf({
      folder: 'server',
      backup: 'backup',
      'recovery-folder': 'safe',
      'public-url': `https://127.0.0.1:${await reservePorts()}`,
    }),
  ]);
  edit('server', { 'trusted-proxies': '10.0.0.1', 'objects-grace-days': 60 });
  await run(`custody declare --off-site-backup courier ${config}`);
  await (await start(t, 'server'))();
  const earlier = read('server');
  rollback = `init --folder server --restore safe --at ${new Date().toISOString()}`;

  const written = parse(fs.readFileSync(configOf('server'), 'utf8')).facts;
  const kept = written.filter((fact: object) => !JSON.stringify(fact).includes('courier'));
  edit('server', { 'trusted-proxies': '10.0.0.2', 'objects-grace-days': 1, 'backup-days': 90, facts: kept });
  const stop = await start(t, 'server');
  await run(`custody declare --off-site-backup archivist ${config}`);
  await run(`admin reload ${config}`);
  await stop();
  const lost = read('server');
  assert.match(JSON.stringify(lost.facts), /archivist/);

  lose('server');
  fs.cpSync(at('safe'), at('original-safe'), { recursive: true });
  const printed = await run(rollback);
  const { facts, trustedProxies, backupDays, objectsGraceDays } = read('server');
  assert.deepEqual(facts, lost.facts);
  assert.deepEqual([trustedProxies, backupDays, objectsGraceDays], [earlier.trustedProxies, 90, 60]);
  assert.match(printed, /trusted-proxies: .*10\.0\.0\.1.* then, .*10\.0\.0\.2.* later/);
  assert.match(printed, /facts: .*courier.* then, .*archivist.* later/);
  assert.doesNotMatch(printed, /declare --confirm/);
});

test('later settings with a wrong MAC are written nowhere', async () => {
  const path = pendingRestorePath(read('server').data);
  const pending = JSON.parse(fs.readFileSync(path, 'utf8'));
  const forged = { facts: [{ fact: 'hosted', ...declared }] };
  pending.laterSettings.content = Buffer.from(JSON.stringify(forged)).toString('hex');
  fs.writeFileSync(path, JSON.stringify(pending));
  lose('server/lockholm.yaml');
  assert.match(await run(rollback, 1), /saved settings cannot be used.*damaged or forged/);
  assert.equal(fs.existsSync(configOf('server')), false);
});

test('a damaged newest recovery point does not hide the declarations before it', async (t) => {
  lose('server', 'safe');
  fs.cpSync(at('original-safe'), at('safe'), { recursive: true });
  fs.truncateSync(at(`backup/points/${fs.readdirSync(at('backup/points')).sort().at(-1)}`), 10);
  await run(`${rollback} --new-backup ${at('second')}`, 3);
  await start(t, 'server');
  assert.match(await run(`status --json ${config}`, 1), /archivist/);

  // The damaged recovery point may have had a later declaration.
  assert.match(await run(`backup promote --yes ${config}`), /declare --confirm/);
  const env = { HOME: at('home'), AWS_SHARED_CREDENTIALS_FILE: at('safe/credentials') };
  const created = await lockholm(['key', 'create', 'ledger'], { env });
  assert.equal(created.code, 0, created.stderr);
  const ask = (code: number) => run(`custody ask anybody alias/ledger ${config}`, code);
  assert.match(await ask(4), /^Not known.*declare --confirm/s);
  await run(`custody declare --confirm --root Ann ${config}`, 2);
  await run(`custody declare --confirm ${config}`);
  assert.match(await ask(0), /^No\./);
});
