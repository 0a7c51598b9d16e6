import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { UnguardedAccess } from '../../src/backup/repository/removals.ts';
import type { BackupWriterParts } from '../../src/backup/write/backlog.ts';
import { LocalBacklog } from '../../src/backup/write/local-backlog.ts';
import { JsonLog } from '../../src/base/log.ts';
import { CallProcess } from '../../src/base/processes/call-process.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { backlogSuite } from './backlog-suite.ts';
import { ignore, memoryServer } from './in-memory.ts';

backlogSuite('backup of SQLite', temporaryStore, (store, data) => new LocalBacklog(store, data));

test('after a power cut, a key is withheld only if it was not backed up', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  const { unguarded, parts } = memoryServer();
  t.mock.method(
    CallProcess.prototype,
    'call',
    (name: Exclude<keyof UnguardedAccess, 'cipher'>, args: unknown[]) =>
      Reflect.apply(unguarded[name], undefined, args),
  );
  const store = { commit: ignore } as unknown as Store;
  const withheldAfterPowerCut = () => [...new LocalBacklog(store, cutPower()).keys.keys()];
  const backlog = new LocalBacklog(store, folder);
  await backlog.commit({}, ['key']);
  assert.deepEqual(withheldAfterPowerCut(), ['key']);

  const backup = await backlog.createBackup({
    ...parts,
    log: new JsonLog('error', ignore),
    isDiskNearlyFull: () => false,
    isClosed: () => false,
    captureEveryMs: () => 300_000,
  } as unknown as BackupWriterParts);
  t.after(() => backup.stop());
  await backup.start();
  assert.equal(await backup.save(), true);
  assert.deepEqual(withheldAfterPowerCut(), []);
});
