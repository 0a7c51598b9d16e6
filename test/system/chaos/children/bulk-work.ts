/** A rekey and a migration's copier meet a repository whose disk is half full. */

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { initRepository } from '../../../../src/backup/repository/folder.ts';
import { restoreBackup } from '../../../../src/backup/restore/restore.ts';
import type { Status } from '../../../../src/operator/operations/get-status.ts';
import { allTables } from '../../../../src/operator/subsystems.ts';
import { backupKeyAt, startSite } from '../../../backup/site.ts';
import { succeeded } from '../../../support/any-service.ts';
import { lockholm } from '../../../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../../../support/environment.ts';
import { runSync, syncJob } from '../../../support/migration.ts';
import { readCredentials } from '../../clients/environment.ts';

const disk = process.argv[2] ?? assert.fail();
const backup = join(disk, 'repo');
await initRepository(backup, 'small');
await using site = await startSite([], undefined, backup);
const { data, endpoint, credentialsFile } = site.server();
const newKey = async (): Promise<string> => (await site.kms('CreateKey')).KeyMetadata.Arn;

let restores = 0;
/** Returns the number of objects whose content the newest point lacks. */
async function countLacking(): Promise<number> {
  await site.saved();
  const openSeal = async () => backupKeyAt(site.path('seal'));
  return (await restoreBackup({ backup, openSeal, data: site.path(`${++restores}`), tables: allTables }))
    .losses.length;
}

/** Starts a rekey, and resolves when it has paused or ended. */
async function startRekey(key: string, ...flags: readonly string[]) {
  const args = [lockholmMain, 'key', 'rekey', 'files', '--key', key, '--yes', '--data', data, ...flags];
  const child = spawn(process.execPath, args, {
    env: programEnvironment,
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const ended = once(child, 'close').then(([code]) => code);
  const paused = Promise.withResolvers<'paused'>();
  let notices = '';
  child.stderr.on('data', (text) => {
    notices += text;
    if (/Paused.*space/.test(notices)) paused.resolve('paused');
  });
  return { outcome: await Promise.race([paused.promise, ended]), notices, ended, child };
}

for (let number = 0; number < 45; number++)
  succeeded(await site.s3('PUT', `/files/${number}`, { body: 'x'.repeat(440 * 1024) }));
const key = await newKey();
const first = await startRekey(key);
first.child.kill();
const paused = { outcome: first.outcome, notices: first.notices, lacking: await countLacking() };

const { outcome } = await startRekey(key, '--despite-backup');
const forced = { outcome, lacking: await countLacking() };

const { Problems } = await site.operator<Status>('GetStatus');
const advice = Problems.find(({ Kind }) => Kind === 'BackupContentBehind')?.Advice ?? '';
const prune = [...(/`lockholm (.*?)`/.exec(advice)?.[1] ?? '').split(' '), '--data', data];
const asked = { ...(await lockholm(prune)), lacking: await countLacking() };
const pruned = { ...(await lockholm([...prune, '--yes'])), lacking: await countLacking() };

const second = await startRekey(await newKey());
succeeded(await site.s3('PUT', '/copies'));
const store = { endpoint, credentials: readCredentials(credentialsFile) };
const pauses = [0, 1].map(() => Promise.withResolvers<string>());
/** The first copy writes whole objects, and the second writes parts. */
const copies = pauses.map(({ resolve: onPause }, index) => {
  const scope = {
    sourceBucket: 'files',
    destinationBucket: 'copies',
    destinationAccount: '000000000000',
    prefix: `${index + 1}`,
  };
  const { job } = syncJob(store, store, { ...scope, onPause });
  return runSync(job, { maxPutBytes: index === 0 ? Infinity : 0, partBytes: 2 ** 20 });
});
const waited = await Promise.all(pauses.map(({ promise }, index) => Promise.race([promise, copies[index]])));
const waiting = { outcome: second.outcome, copies: waited, lacking: await countLacking() };
execFileSync('mount', ['-o', 'remount,size=200m', disk]);
const resumed = {
  code: await second.ended,
  copied: (await Promise.all(copies)).map(({ copied }) => copied.versions),
  lacking: await countLacking(),
};
console.log(JSON.stringify({ paused, forced, asked, pruned, waiting, resumed }));
