/** Whoever gets a folder, a disk or a bucket gets every secret that the settings put there. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { findingsOf } from '../../src/custody-report/present/report/findings.ts';
import { findFilesTogether } from '../../src/custody-report/sources/machines/colocated-files.ts';
import type { KnownBackup } from '../../src/custody-report/sources/sources.ts';
import { TAKE_RECOVERY_FOLDER } from '../../src/custody-rules/seal-steps.ts';
import { usedSecrets } from '../../src/operator/custody/setting-files.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { describedSeal } from '../support/seal.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { backupAt, declare, type Given, reporterOf, withCredential } from './collected.ts';

const kms = await startKms();
await withCredential(kms);
const arn: string = (await kms.call('CreateKey')).KeyMetadata.Arn;
const folder = await temporaryFolder();
/** Shared memory is a second file system that needs no privileges. */
const otherDisk = existsSync('/dev/shm') ? await mkdtemp('/dev/shm/lockholm-') : undefined;
const skip = otherDisk === undefined && 'there is no second file system';
after(async () => {
  await kms.stop();
  await folder.remove();
  if (otherDisk) await rm(otherDisk, { recursive: true });
});

const here = (name: string) => join(folder.path, name);
const there = (name: string) => join(otherDisk ?? folder.path, name);
const data = here('data');
await mkdir(data);

async function file(path: string): Promise<string> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, '');
  return path;
}

async function repositoryAt(path: string): Promise<KnownBackup> {
  await mkdir(path, { recursive: true });
  return backupAt(kms.clock.time, { kind: 'repository', path });
}

/** Returns a reporter on a server with these settings, whose seal is outside the data folder's top level. */
function serverWith(flags: Record<string, string>, backup: KnownBackup, given: Given = {}) {
  const settings = loadSettings({ flags: { data, ...flags }, env: {}, cwd: folder.path });
  const filesTogether = async () =>
    findFilesTogether(
      settings,
      await describedSeal(settings.seal)({ call: 'describe' }),
      [backup],
      usedSecrets(settings),
    );
  return reporterOf(kms, {
    ...given,
    backups: [backup],
    machine: {
      seal: { path: settings.seal, isThere: true, inDataFolder: false },
      accessKeysInFolder: [],
      hasRecoveryKey: settings.recoveryFolder !== null,
    },
    sources: { filesTogether },
  });
}

const thief = async (flags: Record<string, string>, backup: KnownBackup) =>
  (await serverWith(flags, backup).ask('stolen backup', arn)).level;

test('the thief of a backup has a seal that is on its disk, also through a link', { skip }, async () => {
  const backup = await repositoryAt(there('backup'));
  const apart = await file(here('seal-disk/seal'));
  assert.equal(await thief({ seal: apart }, backup), 'only-through');
  assert.equal(await thief({ seal: await file(there('backup/keys/seal')) }, backup), 'permanently');
  const beside = await file(there('seal'));
  await symlink(beside, here('linked-seal'));
  for (const seal of [beside, here('linked-seal')])
    assert.equal(await thief({ seal }, backup), 'permanently');
  const server = serverWith({ seal: beside }, backup);
  const { next, after: promised } = await server.ask('stolen backup', arn);
  assert.match(next, /^Keep the seal apart from the backup\. Follow docs\//);
  assert.equal(promised, undefined);
  const titles = findingsOf((await server.about(arn)).subjects).map(({ title }) => title);
  assert.deepEqual(titles, ['Secrets stored with a backup', 'Server unseals automatically']);
});

test('an answer says that it assumes an earlier seal, or a keeper, that needs no shares', async () => {
  const slots = ['quorum-1'];
  const seal = { path: '/seal/seal', isThere: true, inDataFolder: false, slots, heldSlots: slots };
  const connected = reporterOf(kms, {
    machine: { seal: { ...seal, earlierSealSteps: [TAKE_RECOVERY_FOLDER] }, accessKeysInFolder: [] },
  });
  const { level, caveats, proof } = await connected.ask('stolen-server', arn);
  assert.equal(level, 'permanently');
  assert.match(caveats.join(), /an earlier seal.* opens without shares/);
  assert.match(JSON.stringify(proof), /There may be a copy/);
  const titles = findingsOf((await connected.about(arn)).subjects).map(({ title }) => title);
  assert.deepEqual(titles, ['Earlier seal may be on the machine']);

  const kept = reporterOf(kms, {
    machine: { seal: { ...seal, isThere: false, needsQuorum: true }, accessKeysInFolder: [] },
    declared: [
      declare('party', { party: 'Vault', kind: 'seal-holder', owner: 'Vault' }),
      declare('holder', { party: 'Vault', secret: 'seal' }),
      declare('reader', { party: 'Vault', place: 'data-folder' }),
    ],
  });
  assert.match((await kept.ask('Vault', arn)).caveats.join(), /Vault has enough shares, or an earlier seal/);
});

test('public access alone does not make a backup a finding', { skip }, async () => {
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' }];
  const { KeyMetadata } = await kms.call('CreateKey', {
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  const backup = await repositoryAt(there('backup'));
  for (const [seal, isFinding] of [
    [join(data, 'keys/seal'), false],
    [there('seal'), true],
  ] as const) {
    const { subjects } = await serverWith({ seal: await file(seal) }, backup).about(KeyMetadata.Arn);
    // As for a public bucket, let every party use the key without credentials.
    const open = subjects.map(({ rows, ...subject }) => {
      const { U } = rows.find(({ cells }) => cells.U.answer === 'alone')?.cells ?? assert.fail();
      return { ...subject, rows: rows.map((row) => ({ ...row, cells: { ...row.cells, U } })) };
    });
    const titles = findingsOf(open).map(({ title }) => title);
    assert.deepEqual([titles[0], titles.includes('Secrets stored with a backup')], ['Public', isFinding]);
  }
});

test('only the operator’s steps name the folder of the seal', async () => {
  const machine = { seal: { path: '/etc/private/seal', isThere: true, inDataFolder: false } };
  for (const [sources, path] of [
    [{}, '/etc/private'],
    [{ viewer: ACCOUNT }, 'SEAL_FOLDER'],
  ] as const) {
    const { steps } = await reporterOf(kms, { machine, sources }).ask('stolen-server', arn);
    assert.ok(steps.join().includes(`mv ${path}/seal.generation-*`), steps.join());
  }
});

test('a recovery folder on the disk of the backup gives away the seal', { skip }, async () => {
  const backup = await repositoryAt(there('backup'));
  const seal = await file(here('seal-disk/seal'));
  const withCopyIn = async (safe: string) =>
    thief({ seal, recoveryFolder: dirname(await file(join(safe, 'seal'))) }, backup);
  assert.equal(await withCopyIn(there('safe')), 'permanently');
  assert.equal(await withCopyIn(here('safe')), 'only-through');
});

test('a recovery folder still has the copies of secrets after its root access key is taken out', {
  skip,
}, async () => {
  const backup = await repositoryAt(there('backup'));
  const flags = {
    data,
    seal: await file(here('seal-disk/seal')),
    objects: 's3://objects/a',
    objectsEndpoint: 'https://one.example.com',
    objectsCredentials: await file(here('credentials')),
    recoveryFolder: dirname(await file(there('drawer/lockholm.yaml'))),
  };
  const settings = loadSettings({ flags, env: {}, cwd: folder.path });
  const seal = await describedSeal(settings.seal)({ call: 'describe' });
  const beside = (await findFilesTogether(settings, seal, [backup], usedSecrets(settings))).flatMap(
    ({ has }) => has,
  );
  assert.ok(
    beside.some((name) => name.startsWith('settings-file:')),
    beside.join(),
  );
});

test('an on-demand backup on the disk of the data is taken without it, but one on another disk is not', {
  skip,
}, async () => {
  const onDemand = async (path: string) =>
    backupAt(kms.clock.time, { path: dirname(await file(join(path, 'a'))) });
  assert.equal(
    await thief({ seal: await file(here('seal')) }, await onDemand(here('snapshot'))),
    'only-through',
  );
  assert.equal(
    await thief({ seal: await file(there('seal')) }, await onDemand(there('snapshot'))),
    'permanently',
  );
});

test('a reader of the data folder has a seal in any folder below it', async () => {
  const declared = [declare('reader', { party: 'Agent', place: 'data-folder' })];
  const backup = backupAt(kms.clock.time, { where: 'moved' });
  const agent = async (seal: string) =>
    (await serverWith({ seal: await file(seal) }, backup, { declared }).ask('Agent', arn)).level;
  assert.equal(await agent(join(data, 'keys/seal')), 'permanently');
  assert.equal(await agent(here('data-seal/seal')), 'only-through');
});

test('the provider of the objects has a backup that is at the same endpoint, whatever is declared', async () => {
  await overwriteRow(kms.rows, 'content-provider', 'https://one.example.com', { since: 0 });
  const declared = [
    declare('party', { party: 'One', kind: 'bucket-provider', owner: 'One' }),
    declare('party', { party: 'Two', kind: 'backup-provider', owner: 'Two' }),
  ];
  const backup = backupAt(kms.clock.time, { kind: 'repository', where: 'bucket' });
  const levelWith = async (backupEndpoint: string) => {
    const stores = {
      objects: 's3://objects/a',
      objectsCredentials: here('credentials'),
      backupCredentials: here('credentials'),
      objectsEndpoint: 'https://one.example.com',
      backup: 's3://backups/a',
    };
    return (await serverWith({ ...stores, backupEndpoint }, backup, { declared }).ask('One', arn)).level;
  };
  assert.equal(await levelWith('https://two.example.com'), 'no');
  assert.equal(await levelWith('https://one.example.com'), 'only-through');
});
