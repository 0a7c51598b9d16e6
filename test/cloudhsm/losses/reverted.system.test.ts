/** Reverted HSMs are noticed by the server or by the client, and can be restored or accepted. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import * as own from '../../../src/base/aws/shapes/lockholm.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand } from '../../support/printed-commands.ts';
import { requirePrograms } from '../../support/programs.ts';
import { losses, recover, takeSnapshot } from './losses.ts';
import { type Place, Site } from './site.ts';

await requirePrograms('bash');

async function start(t: TestContext, place: Place, hasBackup = true): Promise<Site> {
  const site = await Site.start(place, hasBackup);
  t.after(() => site.stop());
  t.after(() => t.passed || t.diagnostic(site.serverLog));
  return site;
}

const reportOf = (site: Site) => site.api.call(own, 'GetHsmImage', { ClusterId: site.clusterId });
const hsmIdsOf = async (site: Site) => (await site.hsms()).map(({ HsmId = '' }) => HsmId);
const statusOf = async (site: Site) => (await site.operate('status --details')).output;

const awaitBackup = (site: Site) =>
  waitFor('the backup', async () => /all in its backup/.test(await statusOf(site)));

/** Runs an `hsm` command as an application, whose logins the owner's client does not see. */
async function asApplication(site: Site, command: string): Promise<string> {
  const addresses = (await site.hsms()).map(({ EniIp }) => `--hsm ${EniIp}`).join(' ');
  return site.succeed(
    `HOME=$PWD/private LOCKHOLM_HSM_PASSWORD=a-password-of-app lockholm hsm ${command} --user app ${addresses} --trust-anchor home/lockholm-secrets/${site.clusterId}.txt`,
  );
}

const generateKey = (site: Site, label: string) =>
  asApplication(site, `key generate-symmetric aes --label ${label} --key-length-bytes 32`);

/** Takes the snapshot, and then has the application create the key `ledger`, which KMS does not know. */
async function createKeyAfterSnapshot(site: Site): Promise<void> {
  await site.succeed(
    `LOCKHOLM_HSM_NEW_PASSWORD=a-password-of-app lockholm hsm user create --username app --role crypto-user ${site.asAdmin}`,
  );
  await takeSnapshot(site);
  await generateKey(site, 'ledger');
  // `status` makes the HSMs report their counts, which they otherwise do every ten seconds.
  await (site.hasBackup ? awaitBackup(site) : statusOf(site));
}

for (const place of ['the server', 'a tenant’s host'] as const) {
  test(`HSMs on ${place} that the client refuses as reverted are restored`, async (t) => {
    const site = await start(t, place);
    await takeSnapshot(site);
    const key = await site.createKey();
    const before = await hsmIdsOf(site);
    await losses['the machine is reverted after a login'](site);

    const refused = await site.run('lockholm key-store unlock vault');
    assert.equal(refused.code, 1);
    for (const id of before)
      assert.match(refused.output, new RegExp(`${id}.* older than at your last login`));
    assert.notEqual((await site.run(printedCommand(refused.output, 'key-store restore'))).code, 0);
    assert.deepEqual(
      (await site.hsms()).map(({ HsmId, StateCode }) => [HsmId, StateCode]),
      before.map((id) => [id, 'LOCKED']),
      'no HSM is unlocked, or erased unasked',
    );

    const transcript = await recover(site);
    assert.match(transcript, /was reverted.*will be restored from backup-\w+ of \d{4}-/s);
    assert.ok(await site.decrypts(key));
  });

  test(`reverted HSMs on ${place} that lack only a key outside KMS replace no backup, and are restored`, async (t) => {
    const site = await start(t, place);
    await createKeyAfterSnapshot(site);
    const { Image } = await reportOf(site);
    await losses['the machine is reverted'](site);
    assert.equal((await site.run('lockholm key-store unlock vault')).code, 3);
    await waitFor('the problem', async () => {
      const { code, output } = await site.operate('status --check');
      return code === 1 && /HsmReverted/.test(output);
    });
    await assert.rejects(site.createKey(), /reverted.*key-store restore/);
    assert.equal((await site.run('lockholm key-store drill vault')).code, 1);

    // The HSMs' counts catch up, and the server forgets all that is not in its database.
    for (const label of ['second', 'third']) await generateKey(site, label);
    await site.stopServer();
    await site.startServer();
    await site.awaitHsms('the HSMs', ({ StateCode }) => StateCode === 'LOCKED' || StateCode === 'REVERTED');
    assert.equal((await site.run('lockholm key-store unlock vault')).code, 3);
    await site.backUp();
    assert.doesNotMatch(await statusOf(site), /all in its backup/);
    assert.equal((await reportOf(site)).Image?.BackupId, Image?.BackupId);

    await recover(site);
    assert.match(await asApplication(site, 'key list'), /ledger/);
    await awaitBackup(site);
    await waitFor('the end of the problem', async () => !/HsmReverted/.test(await statusOf(site)));
  });
}

test('the owner accepts reverted HSMs that no backup can restore, and a second revert is noticed too', async (t) => {
  const site = await start(t, 'the operator’s host', false);
  await createKeyAfterSnapshot(site);
  const before = await hsmIdsOf(site);
  await losses['the machine is reverted'](site);
  const { code, output } = await site.run('lockholm key-store restore vault --yes');
  assert.equal(code, 1, output);
  const accept = printedCommand(output, '--accept-reverted');
  assert.match((await site.run(accept)).output, /Nothing was changed/);
  await site.succeed(`${accept} --yes`);
  await awaitBackup(site);
  await site.createKey();

  // This time, the client notices it first.
  await losses['the machine is reverted after a login'](site);
  const again = await site.run('lockholm key-store restore vault --yes');
  await site.run(`${printedCommand(again.output, '--accept-reverted')} --yes`);
  await site.stopMachine();
  await site.startMachine();
  assert.doesNotMatch((await site.run('lockholm key-store unlock vault')).output, /reverted/);
  assert.deepEqual(await hsmIdsOf(site), before);
});

test('if an intact HSM remains, only the reverted one is replaced', async (t) => {
  const site = await start(t, 'the server');
  await createKeyAfterSnapshot(site);
  await site.succeed(`lockholm hsm user list ${site.asAdmin}`);
  const [reverted = '', intact] = await hsmIdsOf(site);
  await site.stopMachine();
  // Revert the rollback mark too, as if the HSM had a machine of its own.
  for (const name of readdirSync(site.path('snapshot'), { recursive: true, encoding: 'utf8' }))
    if (name.endsWith(reverted)) await site.copy(site.path('snapshot', name), join(site.machineFolder, name));
  await site.startMachine();

  assert.match(await recover(site), /gets its keys from the HSMs that are left/);
  const after = await hsmIdsOf(site);
  assert.deepEqual([after.length, after[0], after.includes(reverted)], [2, intact, false]);
  assert.match(await asApplication(site, 'key list'), /ledger/);
});

function deleteFilesAndMark(site: Site, hsmId: string): void {
  const folder = site.hsmFolder(hsmId);
  for (const path of [folder, join(dirname(dirname(folder)), 'hsm-marks', hsmId)])
    rmSync(path, { recursive: true });
}

test('a reverted HSM is noticed although the lost change was made by an HSM whose files are gone', async (t) => {
  const site = await start(t, 'the server');
  await createKeyAfterSnapshot(site);
  const [author = ''] = await hsmIdsOf(site);
  await site.stopMachine();
  await site.copy(site.path('snapshot'), site.machineFolder);
  deleteFilesAndMark(site, author);
  await site.startMachine();

  await recover(site);
  assert.match(await asApplication(site, 'key list'), /ledger/);
});

test('an HSM is not reverted because a lost one had deleted a key since the daily backup', async (t) => {
  const site = await start(t, 'the server', false);
  await createKeyAfterSnapshot(site);
  await site.backUp();
  await asApplication(site, 'key delete --filter attr.label=ledger');
  await generateKey(site, 'journal');
  const [author = '', intact] = await hsmIdsOf(site);
  await site.stopMachine();
  deleteFilesAndMark(site, author);
  await site.startMachine();

  assert.doesNotMatch(await recover(site), /reverted to an earlier state/i);
  assert.equal((await hsmIdsOf(site))[0], intact);
  assert.match(await asApplication(site, 'key list'), /journal/);
});

test('no call fails while one of two HSMs is replaced, and the password of KMS changes', async (t) => {
  const site = await start(t, 'the server');
  const key = await site.createKey();
  await losses['one HSM is altered'](site);

  let isRestoring = true;
  const restored = recover(site).finally(() => (isRestoring = false));
  const results = new Set<boolean>();
  const use = async () => {
    while (isRestoring) results.add(await site.decrypts(key));
  };
  await Promise.all([restored, use(), use()]);
  assert.deepEqual([...results], [true]);
  const log = await site.succeed(`lockholm hsm audit list ${site.asAdmin}`);
  assert.match(log, /REMOVE_MEMBER.*CHANGE_PASSWORD +\w+ +kmsuser/s);
  assert.ok(await site.decrypts(await site.createKey()));
});
