/**
 * Where `lockholm init --restore` takes each setting from, while the recovery folder has the configuration
 * that `lockholm init` wrote. The tests after the first one use its single server.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { databasePath } from '../../src/base/files/data-files.ts';
import { openDomainState } from '../../src/keys/engine/domain-state.ts';
import { rowMac } from '../../src/keys/engine/rows.ts';
import { closed } from '../../src/keys/seal/changes.ts';
import { encodeDocument } from '../../src/keys/seal/file/document.ts';
import { loadSeal, openByFile } from '../../src/keys/seal/file/file.ts';
import { newQuorumSlot } from '../../src/keys/seal/file/quorum.ts';
import { encodeContent } from '../../src/platform/database/row-content.ts';
import { readUnverifiedTable } from '../../src/platform/database/sqlite/inspect.ts';
import { decodeState } from '../../src/seal-rotation/domain-keys/state-row.ts';
import { loadSettings, type Settings } from '../../src/settings/settings.ts';
import { settingRows, writtenRows } from '../../src/settings/table.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { establishCustodians } from '../support/custodians.ts';
import { runShell } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { reservePorts } from '../support/free-address.ts';
import { startKeyHost } from '../support/key-host.ts';
import { machinesFlag } from '../support/machines-setting.ts';
import { CLUSTER_ISSUER, newClusterKey } from '../support/oidc-issuer.ts';
import { POSTGRES_PASSWORD, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { certificateFor } from '../support/xks-proxy.ts';
import {
  at,
  CHANGES,
  configOf,
  cwd,
  declared,
  edit,
  flagsOf,
  lose,
  read,
  run,
  SECRET,
  start,
  startAndChange,
  unused,
  type Values,
  write,
} from './restored-settings-site.ts';

await requirePrograms('postgres');

const INIT =
  'init --allow-single-disk yes --jurisdiction DE --provider nobody --admin-listen 127.0.0.1:0'.split(' ');
const RESTORE = 'init --folder server --restore safe';

/** Sets up a single server, loses it, and restores it. Returns the settings that it had. */
async function restoreSingleServer(t: TestContext): Promise<Settings> {
  const port = await reservePorts();
  const { cert, key } = certificateFor('xks.example.com');
  const file = write('files/cluster.json', JSON.stringify({ keys: [(await newClusterKey()).jwk] }));
  await run([
    ...INIT,
    ...flagsOf({
      folder: 'server',
      backup: 'backup',
      'recovery-folder': 'safe',
      'public-url': `https://127.0.0.1:${port}`,
      'console-listen': `127.0.0.1:${port + 1}`,
      'console-url': `https://127.0.0.1:${port + 1}`,
      'xks-listen': `127.0.0.1:${port + 2}`,
      'xks-url': 'https://xks.example.com',
      'xks-tls-cert': write('files/xks.pem', cert),
      'xks-tls-key': write('files/xks.key', key),
      'xks-allow-list': write('files/allowed.yaml', 'xks.example.com:\n'),
      'volume-listen': `127.0.0.1:${port + 3}`,
      'attestation-roots': write('files/roots.pem', cert),
      'web-identity-keys': JSON.stringify([{ issuer: CLUSTER_ISSUER, file, accounts: ['000000000000'] }]),
      'sign-in-secret': SECRET,
      'https-proxy': `http://lockholm:${SECRET}@${unused}`,
      'http-proxy': `http://lockholm:${SECRET}@${unused}`,
      'proxy-bypass': '127.0.0.1',
      'hsm-files': at('server/hsms'),
      'hsm-network': '127.97.0.0/16',
      'hsm-port': port + 4,
    }),
  ]);
  await (await startAndChange(t, 'server'))();
  for (const name of fs.globSync('backup/**', { cwd }).filter((each) => fs.statSync(at(each)).isFile()))
    assert.equal(fs.readFileSync(at(name)).includes(SECRET), false, name);
  const copy = fs.readFileSync(configOf('safe'));
  t.after(() => fs.writeFileSync(configOf('safe'), copy));

  // This server could not run with these values, so they only go into the file and its copy.
  const last = {
    dev: 'on',
    'dev-open': 'on',
    sandbox: 'off',
    init: write('files/init.yaml', '{}'),
    devices: write(
      'files/devices.yaml',
      `box: {module: ${at('files/box.so')}, token: box, account: "000000000000"}`,
    ),
    'seal-command': 'false',
    'seal-pkcs11': `pkcs11:token=box?module-path=${at('files/box.so')}&pin-source=${at('files/pin')}`,
  };
  for (const folder of ['server', 'safe']) edit(folder, last);
  const lost = read('server');
  lose('server');
  const printed = await run(RESTORE);
  assert.deepEqual(read('server'), lost);
  assert.match(printed, /backup-days: 90 from the backup, not 7 from \S+safe\/lockholm.yaml/);
  for (const key of Object.keys(CHANGES)) assert.match(printed, new RegExp(`^  ${key}: `, 'm'));
  assert.doesNotMatch(printed, new RegExp(SECRET));
  return lost;
}

/** Does the same with nodes that use a key host, and replaces a node on the way. */
async function restoreNodes(t: TestContext): Promise<Settings> {
  const [postgres, store, host] = await Promise.all([startPostgres(), startLockholmStore(), startKeyHost()]);
  t.after(() => Promise.all([postgres.destroy(), store.stop(), host.stop()]));
  const newDatabase = async () => (await postgres.createDatabase()).replace(`:${POSTGRES_PASSWORD}`, '');
  const { cert, key } = certificateFor('keys.test');
  const keyFile = write('key-disk/key', fs.readFileSync(host.keyFile, 'utf8'));
  await run([
    ...INIT,
    ...machinesFlag({ kind: 'key-host', address: host.address, key: keyFile }),
    ...['objects', 'backup'].flatMap((name) => {
      const bucket = { ...store.newPrefix(), ca: write('files/ca.pem', cert) };
      return [`--${name}`, bucket.url, ...bucketFlags(name, bucket)];
    }),
    ...flagsOf({
      folder: 'node',
      'recovery-folder': 'node-safe',
      store: await newDatabase(),
      'store-size': '1024GiB',
      'store-password-file': write('files/password', POSTGRES_PASSWORD),
      'public-url': 'https://keys.test:4566',
      listen: '127.0.0.1:0',
      'admin-peers': unused,
      'heartbeat-url-file': write('files/heartbeat-url', `http://${unused}/check`),
      'console-listen': 'off',
      'tls-cert': write('files/tls.pem', cert),
      'tls-key': write('files/tls.key', key),
    }),
  ]);
  const stop = await startAndChange(t, 'node');

  // A new node would otherwise prune the backup after 7 days, once it leads.
  fs.cpSync(at('node-safe'), at('new-node-safe'), { recursive: true });
  lose();
  assert.match(
    await run(`init --folder new-node --restore new-node-safe --data ${at('new-node/data')}`),
    /backup-days: 90 from the database, not 7/,
  );
  assert.deepEqual([read('new-node').backupDays, read('new-node').facts], [90, read('node').facts]);
  // A node that joins with outdated values does not replace the saved ones.
  edit('new-node', { 'backup-days': 7, 'key-quota': 5 });
  await (await start(t, 'new-node'))();
  await stop();

  const moved = { store: await newDatabase(), objects: store.newPrefix().url };
  for (const folder of ['node', 'node-safe']) edit(folder, { ...moved, nodes: 2 });
  const lost = read('node');
  lose('node');
  await run('init --folder node --restore node-safe');
  assert.deepEqual(read('node'), lost);

  // A node that has survived keeps its own values, but not those that the nodes had shared.
  edit('node', { 'backup-days': 45, 'key-quota': 5 });
  await run('init --folder node --restore node-safe');
  assert.deepEqual([read('node').backupDays, read('node').keyQuota], [45, 99]);
  return lost;
}

test('every setting is changed from its default, and has that value after a restore', async (t) => {
  const restored: Settings[] = [];
  await t.test('on a single server', async (t) => void restored.push(await restoreSingleServer(t)));
  await t.test('on several nodes', async (t) => void restored.push(await restoreNodes(t)));
  const defaults = loadSettings({ flags: {}, env: {}, cwd });
  const changed = settingRows
    .filter(({ name }) => restored.some((settings) => !isDeepStrictEqual(settings[name], defaults[name])))
    .map(({ writtenAs }) => writtenAs);
  // With any other value of `as`, the machine is a host, which has no backup.
  assert.deepEqual(
    writtenRows.map(({ key }) => key).filter((key) => !changed.includes(key)),
    ['as'],
  );
});

test('a flag, and a configuration file that has survived, win over the backup', async () => {
  lose('server');
  assert.match(
    await run(`${RESTORE} --backup-days 7`),
    /backup-days: 7 from --backup-days, not 90 from the backup/,
  );
  assert.deepEqual([read('server').backupDays, read('server').keyQuota], [7, 99]);
  lose('server/data');
  assert.match(await run(RESTORE), /backup-days: 7 from \S+server\/lockholm.yaml, not 90 from the backup/);
  assert.equal(read('server').backupDays, 7);
});

/**
 * Replaces the saved settings in the restored database, and removes the configuration file. With `canSign`,
 * the row gets a valid MAC, as from a compromised API process.
 */
function forge(values: Values, canSign: boolean): void {
  const { data, seal } = loadSettings({
    flags: { config: configOf('safe') },
    env: {},
    cwd,
    configFolder: at('server'),
  });
  const [state = assert.fail()] = readUnverifiedTable(databasePath(data), 'domain');
  const { root } = openByFile(loadSeal(seal).seal);
  const { rowKey } = openDomainState(root, decodeState(state).blob) ?? assert.fail();
  const row = { table: 'setting', id: 'saved-settings', version: 9, content: encodeContent(values) };
  using database = new DatabaseSync(databasePath(data));
  database
    .prepare('UPDATE row SET version = ?, content = ?, mac = ? WHERE tbl = ? AND id = ?')
    .run(row.version, row.content, canSign ? rowMac(rowKey, row) : Buffer.alloc(33), row.table, row.id);
  lose('server/lockholm.yaml');
}

test('a compromised API process cannot choose a path, a program, a listener or a secret', async () => {
  const before = read('server');
  forge(
    {
      'backup-days': 7,
      'key-quota': 5,
      'sign-in-claim': 'a"#:',
      facts: [{ fact: 'hosted', ...declared, 'declared-by': '\u001b[2K\nnobody' }],
      sandbox: 'off',
      dev: 'on',
      'dev-open': 'on',
      tls: 'off',
      listen: unused,
      'public-url': 'https://forged.example',
      'seal-command': 'false',
      'on-demand-backups': at('safe'),
      'https-proxy': `http://${unused}`,
      'sign-in-secret': 'forged',
      'of-a-later-release': 1,
    },
    true,
  );
  const printed = await run(RESTORE);
  assert.ok(printed.includes(String.raw`\u001b[2K\nnobody`), printed);
  const restored = read('server');
  assert.deepEqual([restored.keyQuota, restored.signInClaim], [5, 'a"#:']);
  for (const { name, restoredFrom } of settingRows)
    if (restoredFrom !== 'backup') assert.deepEqual(restored[name], before[name], name);
  assert.deepEqual([restored.sandbox, restored.dev, restored.tls], ['on', false, 'auto']);
});

test('values with a wrong MAC are written nowhere, and the printed command continues without them', async () => {
  forge({ 'backup-days': 1 }, false);
  const printed = await run(RESTORE, 1);
  assert.match(printed, /saved settings cannot be used.*damaged or forged/);
  assert.equal(fs.existsSync(configOf('server')), false);
  const command = /^ +(install .*)$/m.exec(printed)?.[1] ?? assert.fail(printed);
  assert.equal((await runShell(command, { cwd, env: programEnvironment })).code, 0);
  await run(RESTORE);
  assert.equal(read('server').backupDays, 7);
});

test('unknown settings of the recovery folder are named and left out, and keep the XKS listener closed', async (t) => {
  const copy = fs.readFileSync(configOf('safe'));
  t.after(() => fs.writeFileSync(configOf('safe'), copy));
  assert.notEqual(read('safe').xksListen, null);
  edit('safe', { 'xks-client-ca': 'ca.pem', 'xks-client-name': 'kms' });
  lose('server');
  assert.match(await run(`${RESTORE} --xks-listen ${unused}`, 2), /Restore without --xks-listen/);
  assert.match(await run(RESTORE), /left out: xks-client-ca, xks-client-name\..*xks-listen is left out too/s);
  assert.equal(read('server').xksListen, null);
});

test('the data of an earlier release gets all settings from the recovery folder', async () => {
  using database = new DatabaseSync(databasePath(read('server').data));
  database.exec("DELETE FROM row WHERE tbl = 'setting' AND id = 'saved-settings'");
  lose('server/lockholm.yaml');
  assert.match(await run(RESTORE), /has not saved its settings.*all come from \S+safe\/lockholm.yaml/);
  assert.equal(read('server').backupDays, 7);
});

test('an authentic row from an archive that was changed is written nowhere, because it may be a replay', async () => {
  fs.cpSync(at('backup'), at('changed'), { recursive: true });
  const name = `points/${fs.readdirSync(at('changed/points')).sort().at(-1)}`;
  // An archive ends with its summary, the MAC, a checksum that needs no key, and the summary's length.
  const archive = fs.readFileSync(at(`changed/${name}`));
  const macAt = archive.length - 33 - 32 - 4;
  archive.fill(1, macAt, macAt + 33);
  const signed = archive.subarray(macAt - archive.readUInt32BE(archive.length - 4), macAt + 33);
  createHash('sha256')
    .update(name)
    .update(signed)
    .digest()
    .copy(archive, macAt + 33);
  fs.writeFileSync(at(`changed/${name}`), archive);
  lose('server');
  assert.match(await run(`${RESTORE} --backup changed`, 1), /was changed after it was made/);
  assert.equal(fs.existsSync(configOf('server')), false);
});

test('a seal that needs shares stops the restore until they are given', async () => {
  fs.cpSync(at('safe'), at('quorum-safe'), { recursive: true });
  const { seal } = loadSeal(at('safe/seal'));
  const holders = await Array.fromAsync(['ana', 'ben'], async (name) => {
    const identity = await generateIdentity();
    write(name, identity);
    return { name, recipient: await identityToRecipient(identity) };
  });
  const keys = openByFile(seal);
  const slot = await newQuorumSlot({ id: 'quorum-1', threshold: 2, isProved: true }, holders, keys.root);
  fs.writeFileSync(at('quorum-safe/seal'), encodeDocument(closed({ ...seal, slots: [slot] }, keys).seal));
  lose('server');
  const restore = 'init --folder server --restore quorum-safe';
  assert.match(await run(restore, 1), /name the file of each with --share/);
  assert.equal(fs.existsSync(configOf('server')), false);
  await run(`${restore} --share ana --share ben`);
  assert.equal(read('server').backupDays, 90);
});

test('after --stolen, all settings but longer retention periods come from the recovery folder, and the differences are printed', async () => {
  lose('server');
  fs.cpSync(at('safe'), at('stolen-safe'), { recursive: true });
  // The restore pauses before it starts a server whose certificate it cannot use.
  write('stolen-safe/xks-tls-cert', 'expired');
  lose('files/xks.pem');
  const printed = await run(
    'init --folder server --restore stolen-safe --from backup --backup new --stolen --yes',
    3,
  );
  assert.match(
    printed,
    /not trusted.*backup-days: 90 from the backup, not 7.*key-quota: \d+ from \S+stolen-safe\/lockholm.yaml, not 99 from the backup/s,
  );
  assert.deepEqual([read('server').backupDays, read('server').signIn], [90, null]);
  lose('files/xks.pem');
});

test('a value that the custodians have not approved is still not applied after a restore', async (t) => {
  lose('server');
  const config = `--config ${configOf('server')}`;
  await run(RESTORE);
  const stop = await start(t, 'server');
  await run(`backup promote --up-to-date ${config}`);
  await establishCustodians(read('server').data);
  await run(`admin set backup-days=1 ${config}`);
  await run(`admin reload ${config}`, 1);
  await stop();
  lose('server');
  await run(RESTORE);
  assert.equal(read('server').backupDays, 1);
  await start(t, 'server');
  assert.match(await run(`admin reload ${config}`, 1), /need the custodians' approval: backup-days\./);
});
