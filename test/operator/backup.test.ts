import assert from 'node:assert/strict';
import { appendFile, cp, mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { describe, it } from 'node:test';
import { checkBackup } from '../../src/operator/backup/check.ts';
import { backupTable } from '../../src/operator/backup/record.ts';
import { readRestoreMark } from '../../src/operator/backup/restore-mark.ts';
import { parseEnvelope } from '../../src/platform/audit/entry.ts';
import { HEADER_SIZE } from '../../src/platform/audit/journal/segment-file.ts';
import { accessKeyTable, newRootAccessKey } from '../../src/platform/auth/access-keys.ts';
import { inspectStore } from '../../src/platform/database/sqlite/inspect.ts';
import { arnOf, type KeyRecord, keyRowId, keyTable } from '../../src/services/kms/key.ts';
import { destroyWhenDue } from '../../src/services/kms/maintenance.ts';
import { materialTable } from '../../src/services/kms/materials.ts';
import { overwriteRow } from '../support/rows.ts';
import {
  clock,
  engines,
  filesIn,
  folder,
  forgetNodes,
  lose,
  node,
  path,
  restore,
  start,
  startNodeForEachTest,
} from './backup-fixture.ts';
import {
  ACCOUNT,
  backUp,
  call,
  callOperator,
  createKey,
  decrypt,
  encrypt,
  eventually,
  journalled,
  type TestNode,
} from './node.ts';

describe('backups', () => {
  startNodeForEachTest();

  it('are complete, private and recorded, and restore the same data', async () => {
    const key = await createKey(node);
    const ciphertext = await encrypt(node, key, 'kept');
    const record = await backUp(node, path('backup'));
    assert.equal(record.status, 'Complete');
    assert.equal(record.path, path('backup'));
    assert.deepEqual(record.holds?.domainKeys, [1]);
    assert.equal((await stat(path('backup'))).mode & 0o777, 0o700);
    for (const file of await filesIn(path('backup'))) assert.equal((await stat(file)).mode & 0o777, 0o600);
    const { manifest } = await checkBackup(path('backup'));
    assert.equal(manifest.id, record.id);
    assert.equal((await journalled(node, 'BackupCompleted')).length, 1);

    await lose();
    const restored = await restore();
    assert.equal(restored.data, path('restored'));
    const again = await start('restored');
    assert.equal(await decrypt(again, key, ciphertext), 'kept');
    assert.equal(await readRestoreMark(path('restored')), undefined);
    const [done] = await journalled(again, 'RestoreCompleted');
    assert.equal(done?.backup, record.id);
    assert.equal(done?.keysDeleted, 0);
    await again.stop();
    forgetNodes();
    await start('restored');
  });

  it('get a subfolder of their own if the target folder exists', async () => {
    await mkdir(path('many'));
    const [first, second] = [await backUp(node, path('many')), await backUp(node, path('many'))];
    assert.deepEqual([first.status, second.status], ['Complete', 'Complete']);
    assert.deepEqual((await readdir(path('many'))).length, 2);
  });

  it('hold neither the seal nor the secret of an access key', async () => {
    const made = await newRootAccessKey(engines.engine, clock, ACCOUNT);
    await node.rows.commit(made.change);
    await backUp(node, path('backup'));
    const [, root = ''] = (await readFile(engines.sealPath, 'utf8')).split('\n');
    const key = Buffer.from(root, 'base64');
    assert.equal(key.length, 32);
    const needles = [root, key, key.toString('hex'), made.secret].map((needle) => Buffer.from(needle));
    for (const file of await filesIn(path('backup'))) {
      const content = await readFile(file);
      for (const needle of needles) assert.equal(content.includes(needle), false, file);
    }
  });

  it('are consistent despite concurrent writes', async () => {
    let stopped = false;
    let made = 0;
    const writer = async () => {
      while (!stopped) {
        const { KeyMetadata } = (await call(node, 'CreateKey', {})) as { KeyMetadata: { KeyId: string } };
        await call(node, 'DisableKey', KeyMetadata);
        made += 1;
      }
    };
    const writers = [writer(), writer(), writer()];
    await eventually(() => made > 5);
    const records = [await backUp(node, path('backup')), await backUp(node, path('second'))];
    stopped = true;
    await Promise.all(writers);
    assert.deepEqual(
      records.map(({ status }) => status),
      ['Complete', 'Complete'],
    );
    await checkBackup(path('second'));
    await lose();
    await restore();
    const again = await start('restored');
    // Every effect in the store is in the journal, and what came between the two was repeated.
    const rows = await again.rows.scan(keyTable, '', { limit: 10_000 });
    const said = new Map<string, string[]>();
    for await (const entry of again.journal.read(0)) {
      const { name, resources } = parseEnvelope(entry);
      for (const arn of resources) said.set(arn, [...(said.get(arn) ?? []), name]);
    }
    assert.ok(rows.length > 5);
    for (const { value } of rows) {
      const names = said.get(arnOf(value)) ?? [];
      assert.ok(names.includes('CreateKey'));
      assert.equal(value.state, names.includes('DisableKey') ? 'Disabled' : 'Enabled');
    }
  });

  it('replay later changes from the surviving journal', async () => {
    const names = ['deleted', 'disabled', 'waiting', 'spared', 'policy', 'both', 'left'] as const;
    const keys = new Map(
      await Promise.all(names.map(async (name) => [name, await createKey(node)] as const)),
    );
    const key = (name: (typeof names)[number]) => {
      const found = keys.get(name);
      assert.ok(found);
      return found;
    };
    const ciphertext = await encrypt(node, key('deleted'), 'gone');
    await call(node, 'ScheduleKeyDeletion', { KeyId: key('spared').id });
    const access = await newRootAccessKey(engines.engine, clock, ACCOUNT);
    await node.rows.commit(access.change);
    await backUp(node, path('backup'));

    await call(node, 'DisableKey', { KeyId: key('disabled').id });
    await call(node, 'ScheduleKeyDeletion', { KeyId: key('waiting').id, PendingWindowInDays: 9 });
    await call(node, 'CancelKeyDeletion', { KeyId: key('spared').id });
    await call(node, 'DisableKey', { KeyId: key('both').id });
    await call(node, 'EnableKey', { KeyId: key('both').id });
    await call(node, 'ScheduleKeyDeletion', { KeyId: key('deleted').id });
    await destroy(node, key('deleted'));
    await callOperator(node, 'UpdateAccessKey', { AccessKeyId: access.accessKeyId, Status: 'Inactive' });
    const { KeyMetadata } = (await call(node, 'CreateKey', {})) as { KeyMetadata: { Arn: string } };
    await call(node, 'RotateKeyOnDemand', { KeyId: key('left').id });
    await node.domain.rotate();
    const waiting = (await node.kms.keys.get(key('waiting'), key('waiting').id))?.value.deletionDate;
    const size = node.journal.size;

    await lose();
    // An old copy of the database alone is refused; the same from a backup continues after the journal's last epoch.
    assert.equal((await restore(path('data/journal'))).entries, size);
    const again = await start('restored');
    assert.equal(again.domain.inForce.epoch, 4);
    const state = async (name: (typeof names)[number]) =>
      (await again.kms.keys.get(key(name), key(name).id))?.value;
    assert.equal(await state('deleted'), undefined);
    const materials = await again.rows.scan(materialTable, `${ACCOUNT}/`, { limit: 100 });
    assert.equal(materials.length, names.length - 1);
    await assert.rejects(decrypt(again, key('deleted'), ciphertext));
    assert.equal((await state('disabled'))?.state, 'Disabled');
    assert.equal((await state('waiting'))?.state, 'PendingDeletion');
    assert.equal((await state('waiting'))?.deletionDate, waiting);
    assert.equal((await state('spared'))?.state, 'Disabled');
    assert.equal((await state('both'))?.state, 'Enabled');
    assert.equal((await again.rows.get(accessKeyTable, access.accessKeyId))?.value.status, 'Inactive');
    const [done] = await journalled(again, 'RestoreCompleted');
    assert.equal(done?.keysDeleted, 1);
    assert.equal(done?.accessKeysChanged, 1);
    assert.deepEqual(done?.keysLost, { count: 1, first: [KeyMetadata.Arn] });
    assert.match(JSON.stringify(done?.materialsLost), /"count":1,/);
    const repeated = await journalled(again, 'KeyStateRepeated');
    assert.deepEqual(repeated.map(({ keyState }) => keyState).sort(), [
      'Deleted',
      'Disabled',
      'Disabled',
      'PendingDeletion',
    ]);
    assert.ok(again.journal.size > size);
  });

  it('finish a restore that was interrupted', async () => {
    const keys = await Promise.all([createKey(node), createKey(node), createKey(node)]);
    await backUp(node, path('backup'));
    for (const { id } of keys) await call(node, 'DisableKey', { KeyId: id });
    await lose();
    await restore(path('data/journal'));
    await cp(path('restored/restore.json'), path('mark'));
    const first = await start('restored');
    await first.stop();
    forgetNodes();
    await cp(path('mark'), path('restored/restore.json'));
    const again = await start('restored');
    assert.equal((await journalled(again, 'KeyStateRepeated')).length, 3);
    for (const key of keys) assert.equal((await again.kms.keys.get(key, key.id))?.value.state, 'Disabled');
  });

  it('accept a journal that ends in a torn write', async () => {
    await backUp(node, path('backup'));
    await call(node, 'CreateKey', {});
    const size = node.journal.size;
    await lose();
    const last = (await readdir(path('data/journal'))).filter((name) => name.endsWith('.log')).at(-1);
    const file = path(`data/journal/${last}`);
    await appendFile(file, (await readFile(file)).subarray(HEADER_SIZE, HEADER_SIZE + 20));
    assert.equal((await restore(path('data/journal'))).entries, size);
    assert.ok((await start('restored')).journal.size > size);
  });

  it('are not written over existing files, into the data folder, or under a missing folder', async () => {
    await writeFile(path('file'), '');
    for (const place of ['file', 'nowhere/backup', 'data/backup', 'data'])
      await assert.rejects(node.backups.plan(path(place)), { name: 'BackupError', code: 'target' }, place);
    await assert.rejects(node.backups.plan('relative'), { code: 'target' });
  });

  it('that fail are recorded, and leave no files', async () => {
    const { record, change } = await node.backups.plan(path('backup'));
    await node.rows.commit(change);
    await writeFile(path(`backup.${record.id}.partial`), 'in the way');
    node.backups.begin(record);
    while (node.backups.busy) await new Promise((resolve) => setTimeout(resolve, 5));
    const [stored] = await node.rows.scan(backupTable, '', { limit: 2 });
    assert.equal(stored?.value.status, 'Failed');
    assert.equal((await journalled(node, 'BackupFailed')).length, 1);
    assert.equal((await readdir(folder.path)).includes('backup'), false);
  });

  it('that a kill interrupted are completed or cleaned up at the next start', async () => {
    const gone = await node.backups.plan(path('gone'));
    await node.rows.commit(gone.change);
    await mkdir(path(`gone.${gone.record.id}.partial`));
    const whole = await backUp(node, path('backup'));
    const { holds: _, ...running } = { ...whole, status: 'Running' as const };
    await overwriteRow(node.rows, 'backup', whole.id, running);
    await node.stop();
    forgetNodes();
    const again = await start('data', { journal: { segmentBytes: 4096 } });
    const rows = await again.rows.scan(backupTable, '', { limit: 10 });
    const statuses = new Map(rows.map(({ value }) => [value.id, value.status]));
    assert.equal(statuses.get(gone.record.id), 'Failed');
    assert.equal(statuses.get(whole.id), 'Complete');
    assert.equal(
      (await readdir(folder.path)).some((name) => name.endsWith('.partial')),
      false,
    );
  });

  it('are read without creating any files', async () => {
    await backUp(node, path('backup'));
    const before = await readdir(path('backup'));
    inspectStore(path('backup/store.db'), true);
    assert.deepEqual(await readdir(path('backup')), before);
  });
});

async function destroy(node: TestNode, key: KeyRecord): Promise<void> {
  const stored = await node.kms.keys.get(key, key.id);
  assert.ok(stored);
  const value = { ...stored.value, deletionDate: 1 };
  await overwriteRow(node.rows, 'key', keyRowId(key, key.id), value);
  await destroyWhenDue({ account: key.account, region: key.region, keyId: key.id }, clock.now(), node.kms);
}
