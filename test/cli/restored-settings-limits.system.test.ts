/** Where the backup's saved settings must arrive besides the configuration file, and where they must not. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { reservePorts } from '../support/free-address.ts';
import { at, configOf, edit, flagsOf, lose, read, run, startAndChange } from './restored-settings-site.ts';

const RESTORE = 'init --folder server --restore safe';

test('a server with changed settings is restored from a copy of its backup', async (t) => {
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
  await (await startAndChange(t, 'server'))();
  lose('server');
  await run(`${RESTORE} --from backup --backup new --key-quota 50`);
  assert.equal(read('server').backupDays, 90);

  await t.test('systemd waits as long as the restored shutdown timeouts need', () => {
    assert.match(fs.readFileSync(at('server/lockholm.service'), 'utf8'), /^TimeoutStopSec=223$/m);
  });

  await t.test('the recovery folder gets the flags, but no value whose forgery could do harm', () => {
    const { backup, keyQuota, backupDays, signIn, facts } = read('safe');
    assert.deepEqual([backup, keyQuota, backupDays, signIn], [at('new'), 50, 90, null]);
    assert.notDeepEqual(facts, read('server').facts);
  });

  await t.test('`backup restore` names the protections that the next start would lack', async () => {
    const printed = await run(`backup restore backup --data plain --seal ${at('safe/seal')}`);
    assert.match(printed, /^ {2}backup-days: 90 in the backup, but 7 here$/m);
    assert.match(printed, /lockholm serve --data \S+ .*--backup-days 90 /);
    const config = `--config ${configOf('server')}`;
    assert.doesNotMatch(await run(`backup restore backup --data configured ${config}`), /backup-days/);
  });

  await t.test('--stolen refuses the configuration file that this restore has written', async () => {
    lose(...['new', read('server').data, read('server').seal].map((path) => path.replace(at('.'), '.')));
    // Without --yes, the command stops at its review of the settings.
    const stolen = `${RESTORE} --from backup --stolen`;
    assert.match(await run(stolen, 2), /may be forged: .*trusted-proxies.*sign-in.*Move that file away/s);
    lose('server/lockholm.yaml');
    assert.match(await run(stolen, 2), /Settings that it trusts, from \S+safe\/lockholm.yaml/);
  });

  await t.test('a restore to an earlier time does not shorten the recovery folder’s retention', async () => {
    edit('safe', { 'audit-retention-days': 3650, 'objects-grace-days': 60 });
    await run(`${RESTORE} --backup backup --at ${new Date().toISOString()} --new-backup newer`);
    const { auditRetentionDays, objectsGraceDays, abandonedUploadDays, backupDays } = read('server');
    assert.deepEqual(
      [auditRetentionDays, objectsGraceDays, abandonedUploadDays, backupDays],
      [3650, 70, 0, 90],
    );
  });
});
