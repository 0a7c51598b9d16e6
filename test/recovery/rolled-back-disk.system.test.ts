/**
 * A single server whose whole disk was put back, as by the snapshot of a virtual machine, or whose copy has
 * run elsewhere.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { isInRecoveryMode, readyPath, recoveringPath } from '../../src/backup/restore/recovery-files.ts';
import { replaceData } from '../../src/backup/restore/replace-data.ts';
import { databasePath, pendingRestorePath } from '../../src/base/files/data-files.ts';
import { callOperator, callUnchecked } from '../../src/cli/client/operator-client.ts';
import { rulesTable } from '../../src/platform/service/custodians/rules.ts';
import { Client } from '../../tools/cluster/client.ts';
import { filesIn } from '../backup/site.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { createRootKey } from '../support/nodes.ts';
import { startProcess } from '../support/server.ts';
import { startInRecoveryMode } from './recovery-mode.ts';
import { Ledger } from './site.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-rolled-back-'));
after(() => rmSync(folder, { recursive: true }));

test('the server enters recovery mode, and one command rolls it forward', async () => {
  await using started = new AsyncDisposableStack();
  const data = join(folder, 'data');
  const snapshot = join(folder, 'snapshot');
  const repository = join(folder, 'repository');
  const args = ['--backup', repository];
  await initRepository(repository, 'repo');
  const start = async () =>
    started.adopt(await startProcess({ data, args }), async (open) => void (await open.stop()));
  const first = await start();
  const credentials = await createRootKey(data);
  // The log's ids count as a change. Otherwise any later server creates them that runs when a checkpoint is
  // due.
  await callOperator(data, 'CreateCheckpoint', {});
  await first.stop();
  for (const copy of [snapshot, join(folder, 'diverged')]) await cp(data, copy, { recursive: true });
  // A copy that has every recovery point does not take the repository while the original is off.
  await cp(data, join(folder, 'beside'), { recursive: true });
  const untouched = await filesIn(repository);
  await assert.rejects(
    startProcess({ data: join(folder, 'beside'), args }).then((copy) => copy.stop()),
    /is a copy of/,
  );
  assert.deepEqual(await filesIn(repository), untouched);
  const second = await start();
  const ledger = new Ledger();
  const before = new Client(second.endpoint, credentials, 1);
  for (const _ of [1, 2]) await ledger.round(before.kms);
  const object = { Bucket: 'files', Key: 'later' };
  await before.s3.createBucket(object);
  await before.s3.putObject({ ...object, Body: 'content' });
  await second.stop();
  rmSync(data, { recursive: true });
  renameSync(snapshot, data);

  await cp(repository, join(folder, 'earlier-repository'), { recursive: true });
  const files = await filesIn(repository);
  await (await startInRecoveryMode(data, args)).stop();
  for (const copy of ['kept', 'continuing'])
    await cp(data, join(folder, copy), { recursive: true, filter: (path) => !path.endsWith('.sock') });
  await cp(repository, join(folder, 'continued-repository'), { recursive: true });
  // This start finds the stored recovery mode.
  const held = started.adopt(await startInRecoveryMode(data, args), (open) => open.stop());
  assert.deepEqual(await filesIn(repository), files);
  const waited = await lockholm(['admin', 'wait'], { cwd: folder });
  assert.match(waited.stderr, /is in recovery mode/);
  assert.doesNotMatch(waited.stderr, /not ready after/);
  const { code, stdout, stderr } = await lockholm(['recover', '--yes', '--data', data]);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /behind its backup repository/);
  const { kms, s3 } = new Client(await held.endpoint, credentials, 1);
  await ledger.assertKept(kms);
  assert.equal(await (await s3.getObject(object)).Body?.transformToString(), 'content');
  assert.match((await lockholm(['status', '--data', data])).stdout, /ReplacedDataKept/);
  const report = async () => (await callUnchecked<{ Report: string }>(data, 'ReportCustody', {})).Report;
  assert.match(await report(), /"inBackups":[^:]*"replaced"/);
  rmSync(join(data, 'replaced'), { recursive: true });
  assert.doesNotMatch(await report(), /"replaced"/);
});

test('a new repository does not end recovery mode, and keeping the state suspends all accounts', async () => {
  await using started = new AsyncDisposableStack();
  const data = join(folder, 'kept');
  const repository = join(folder, 'new-repository');
  await initRepository(repository, 'new');
  const start = async () =>
    started.adopt(
      await startProcess({ data, args: ['--backup', repository] }),
      async (open) => void (await open.stop()),
    );
  await assert.rejects(start(), /was found behind its backup repository/);
  const kept = await lockholm(['recover', '--keep', '--yes', '--data', data]);
  assert.equal(kept.code, 3, kept.stderr);
  const server = await start();
  const { SuspendedAccounts } = await callOperator(data, 'PromoteServer', { UpToDate: false });
  assert.deepEqual(SuspendedAccounts, ['000000000000']);

  await server.stop();
  await assert.rejects(
    startProcess({ data, args: ['--backup', join(folder, 'repository')] }).then((wrong) => wrong.stop()),
    /check that --backup/,
  );
  assert.ok(!isInRecoveryMode(data), 'a start with the former repository records no recovery mode');
});

test('a kept state continues its repository, which keeps the later state', async (t) => {
  const data = join(folder, 'continuing');
  const kept = await lockholm(['recover', '--keep', '--yes', '--data', data]);
  assert.match(kept.stderr, /Restart the server, and then run: lockholm recover/);
  const server = await startProcess({ data, args: ['--backup', join(folder, 'continued-repository')] });
  t.after(server.stop);
  const { code, stderr } = await lockholm(['recover', '--yes', '--resume', '--data', data]);
  assert.equal(code, 0, stderr);
  assert.equal((await callOperator(data, 'GetStatus', {})).Backup.Abandoned.length, 1);
});

test('a planted restore.json accepts no old row, and does not remove the custodians', async () => {
  const options = { data: join(folder, 'planted'), refusesRows: true };
  const { data } = options;
  function edit(statement: string): void {
    using database = new DatabaseSync(databasePath(data), { timeout: 10_000 });
    database.exec(statement);
  }
  const putBack = (copy: string, rows: string) =>
    edit(`DELETE FROM row WHERE ${rows}; INSERT INTO row SELECT * FROM ${copy} WHERE ${rows}`);
  await using started = new AsyncDisposableStack();
  const start = async () =>
    started.adopt(await startProcess(options), async (open) => void (await open.stop()));
  const first = await start();
  const revoked = await createRootKey(data);
  edit('CREATE TABLE earlier AS SELECT * FROM row');
  await callOperator(data, 'UpdateAccessKey', { AccessKeyId: revoked.accessKeyId, Status: 'Inactive' });
  await establishCustodians(data);
  await first.stop();
  edit('CREATE TABLE later AS SELECT * FROM row');
  const pending = { format: 2, id: 'planted', store: 'kept', clusters: [], proofs: [], backup: '', path: '' };
  writeFileSync(pendingRestorePath(data), JSON.stringify({ ...pending, time: 0, newestPoint: null }), {
    mode: 0o600,
  });
  const useRevokedKey = (endpoint: string) => new Client(endpoint, revoked, 1).kms.listKeys({});

  // The domain state records that there are custodians, so the attacker must put back an older one too.
  const ofCustodians = `tbl IN ('domain', '${rulesTable.name}') OR (tbl = 'setting' AND id = 'domain-epoch')`;
  putBack('earlier', ofCustodians);
  await assert.rejects(start(), /older than the audit log/);
  putBack('later', "tbl = 'setting' AND id = 'domain-epoch'");
  // The failed start has not made the older domain state current.
  await assert.rejects(start(), /older than the audit log/);
  putBack('later', ofCustodians);

  putBack('earlier', "tbl = 'access-key'");
  edit('DROP TABLE earlier; DROP TABLE later');
  const waiting = await start();
  await assert.rejects(useRevokedKey(waiting.endpoint), /failed an integrity check/);
  const { Rows, Digest, RecoveryMode } = await callOperator(data, 'CheckRows', {});
  assert.deepEqual(
    Rows.map(({ Kind, Id }) => [Kind, Id]),
    [['old', revoked.accessKeyId]],
  );
  assert.ok(RecoveryMode);
  await assert.rejects(callOperator(data, 'AcceptRows', { Digest }), /cannot do this alone/);

  // The recovery continues once the custodians have accepted the row, even after a crash.
  await runApproved(data, 'AcceptRows', { Digest });
  await waiting.kill();
  await assert.rejects(useRevokedKey((await start()).endpoint), /is suspended/);
  assert.ok(!existsSync(pendingRestorePath(data)));
});

test('if the server has made changes of its own meanwhile, the accounts stay suspended', async () => {
  await using started = new AsyncDisposableStack();
  const data = join(folder, 'diverged');
  const alone = await startProcess({ data });
  await createRootKey(data).finally(alone.stop);
  started.adopt(await startInRecoveryMode(data, ['--backup', join(folder, 'earlier-repository')]), (open) =>
    open.stop(),
  );
  const { stdout, stderr } = await lockholm(['recover', '--yes', '--data', data]);
  assert.match(stderr, /LOST: 1 changes to keys or permissions.*The server is promoted\./s);
  assert.match(stdout, /later changes are lost/);
  const { SuspendedAccounts, Abandoned } = (await callOperator(data, 'GetStatus', {})).Backup;
  assert.deepEqual([SuspendedAccounts, Abandoned], [['000000000000'], []]);
});

test('after a copy has run on another machine, one command brings the original back with the changes of both', async () => {
  await using started = new AsyncDisposableStack();
  const original = join(folder, 'original');
  const copy = join(folder, 'copy');
  const off = join(folder, 'off');
  const repository = join(folder, 'shared-repository');
  const args = ['--backup', repository];
  await initRepository(repository, 'shared');
  const start = async (data: string) =>
    started.adopt(await startProcess({ data, args }), async (open) => void (await open.stop()));
  const first = await start(original);
  const ledger = new Ledger();
  const credentials = await createRootKey(original);
  async function work(endpoint: string, Bucket: string): Promise<void> {
    const { kms, s3 } = new Client(endpoint, credentials, 1);
    await ledger.round(kms);
    await s3.createBucket({ Bucket });
    await s3.putObject({ Bucket, Key: 'file', Body: Bucket });
  }
  await work(first.endpoint, 'of-original');
  await callOperator(original, 'CreateCheckpoint', {});
  await first.stop();
  await cp(original, copy, { recursive: true });
  // From another machine, the original's folder cannot be seen.
  renameSync(original, off);
  const second = await start(copy);
  await work(second.endpoint, 'of-copy');
  await second.stop();
  renameSync(off, original);

  const held = started.adopt(await startInRecoveryMode(original, args), (open) => open.stop());
  const { code, stderr } = await lockholm(['recover', '--yes', '--data', original]);
  assert.equal(code, 0, stderr);
  const { kms, s3 } = new Client(await held.endpoint, credentials, 1);
  await ledger.assertKept(kms);
  for (const Bucket of ['of-original', 'of-copy'])
    assert.equal(await (await s3.getObject({ Bucket, Key: 'file' })).Body?.transformToString(), Bucket);
  await assert.rejects(start(copy), /Another server has replaced it/);
});

test('with custodians, a disk that is older than its repository stays in recovery mode when --backup is removed', async () => {
  const data = join(folder, 'guarded');
  const snapshot = join(folder, 'guarded-snapshot');
  const repository = join(folder, 'later-repository');
  const args = ['--backup', repository];
  const first = await startProcess({ data });
  await establishCustodians(data).finally(first.stop);
  await cp(data, snapshot, { recursive: true });
  await initRepository(repository, 'later');
  await (await startProcess({ data, args })).stop();
  rmSync(data, { recursive: true });
  renameSync(snapshot, data);
  await (await startInRecoveryMode(data, args)).stop();
  await assert.rejects(
    startProcess({ data }).then((alone) => alone.stop()),
    /was found behind its backup repository/,
  );
});

test('the exchange of the data continues wherever a kill has ended it', async () => {
  const moving = (data: string) => join(recoveringPath(data), 'moving');
  const stages = [
    (data: string) => [
      [data, 'node'],
      [join(data, 'replaced'), 'lockholm.db'],
      [readyPath(data), 'node', 'lockholm.db'],
    ],
    (data: string) => [
      [data, 'node'],
      [join(data, 'replaced'), 'node', 'lockholm.db'],
      [moving(data), 'lockholm.db'],
    ],
  ];
  for (const [i, stage] of stages.entries()) {
    const data = join(folder, `stage-${i}`);
    for (const [place = '', ...names] of [[data, 'seal'], ...stage(data)]) {
      mkdirSync(place, { recursive: true });
      for (const name of names) writeFileSync(join(place, name), '');
    }
    await replaceData(data);
    assert.deepEqual(readdirSync(data).sort(), ['lockholm.db', 'node', 'replaced', 'seal']);
    assert.deepEqual(readdirSync(join(data, 'replaced')).sort(), ['lockholm.db', 'node']);
    assert(!existsSync(recoveringPath(data)));
  }
});
