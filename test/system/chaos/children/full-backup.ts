/** One account fills a small repository with a periodic dump, and then another program fills the rest. */

import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { initRepository } from '../../../../src/backup/repository/folder.ts';
import { restoreBackup } from '../../../../src/backup/restore/restore.ts';
import { allTables } from '../../../../src/operator/subsystems.ts';
import { backupKeyAt, startSite } from '../../../backup/site.ts';
import { succeeded } from '../../../support/any-service.ts';

const disk = process.argv[2] ?? assert.fail();
const backup = join(disk, 'repo');
await initRepository(backup, 'small');
await using site = await startSite([], undefined, backup);
const lacking = async () => (await site.status()).NotBackedUp.filter((each) => each.includes('no space'));
const openSeal = async () => backupKeyAt(site.path('seal'));
const restore = async (name: string) =>
  (await restoreBackup({ backup, openSeal, data: site.path(name), tables: allTables })).losses;

for (let dump = 0; dump < 16; dump++) {
  succeeded(await site.s3('PUT', '/files/dump', { body: 'x'.repeat(2 ** 21) }));
  // This creates a key, and fails if that is refused.
  await site.saved();
}
const listed = async () => JSON.stringify(await site.operator('ListBackups'));
const status = JSON.stringify(await site.operator('GetStatus'));
const behind = { status, listed: await listed(), lacking: await lacking(), losses: await restore('behind') };
await assert.rejects(writeFile(join(disk, 'filler'), Buffer.alloc(2 ** 25)), { code: 'ENOSPC' });
await site.operator('PruneBackup');
await site.saved();
console.log(
  JSON.stringify({ behind, pruned: { lacking: await lacking(), losses: await restore('pruned') } }),
);
