/** Backups of earlier formats can always be restored. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { after, before, test } from 'node:test';
import { encodeManifest } from '../../src/operator/backup/manifest.ts';
import { restoreBackup } from '../../src/operator/backup/restore.ts';
import { backUp, journalled, type LoneNode, startLoneNode, startNode } from './node.ts';

let lone: LoneNode;
before(async () => {
  lone = await startLoneNode();
});
after(() => lone.stop());

test('a backup in format 1, which has no HSM clusters, can be restored', async () => {
  const { path, engines } = lone;
  const { id } = await backUp(lone.node, path('backup'));
  const { clusters: _, ...manifest } = JSON.parse(await readFile(path('backup/manifest.json'), 'utf8'));
  const bytes = encodeManifest({ ...manifest, format: 1 });
  const rows = [{ table: 'backup-manifest', id, version: 1, content: bytes }];
  const { macs } = await engines.engine.call('authenticateRows', { rows });
  await writeFile(path('backup/manifest.json'), bytes);
  await writeFile(path('backup/manifest.mac'), `${Buffer.from(macs[0] ?? []).toString('hex')}\n`);

  await lone.node.stop();
  await Promise.all([engines.killLane('fast'), engines.killLane('slow')]);
  await restoreBackup({ backup: path('backup'), data: path('restored'), clock: { now: () => Date.now() } });
  lone.node = await startNode(path('restored'), engines);
  assert.equal((await journalled(lone.node, 'RestoreCompleted')).length, 1);
});
