/**
 * Measures a server as it is deployed, with TLS, SSE-KMS and an application's role, on Linux.
 *
 * Usage: npm run bench -- production [--mib N] [--rounds N]
 *          [--against COMMIT [--backup-bucket] [--objects] [--tls-store minio|seaweedfs]
 *          [--only transfers|encrypt]]
 *
 * By default, it compares the kinds of backup, with the AWS CLI and SDK as clients.
 *
 * `--against` compares large transfers with those of a commit, and the role's `Encrypt` with the root user's.
 * The backup and the objects are in directories, unless `--backup-bucket` and `--objects` put them in a
 * store, whose CPU time is not counted. The store is SeaweedFS without TLS, unless `--tls-store` names
 * another.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { startSeaweedFs, type TestStore } from '../test/support/buckets.ts';
import { skipWithout } from '../test/support/programs.ts';
import type { Storage } from './harness/deployment.ts';
import { benchPath } from './harness/paths.ts';
import { currentMachine } from './harness/results.ts';
import { compareBackups } from './production/backups.ts';
import { startTlsStore, TLS_STORES } from './production/tls-store.ts';
import { compareVersions } from './production/versions.ts';
import { renderMachine } from './render.ts';

const { values } = parseArgs({
  options: {
    mib: { type: 'string', default: '256' },
    rounds: { type: 'string', default: '5' },
    against: { type: 'string' },
    'backup-bucket': { type: 'boolean', default: false },
    objects: { type: 'boolean', default: false },
    'tls-store': { type: 'string' },
    only: { type: 'string' },
  },
});
const { against: commit, 'backup-bucket': hasBackupBucket, objects: hasObjectBucket, only } = values;
const mib = Number(values.mib);
const rounds = Number(values.rounds);
assert.ok(
  [mib, rounds].every((value) => Number.isInteger(value) && value > 0),
  '--mib and --rounds take positive integers.',
);
assert.ok(
  only === undefined || only === 'transfers' || only === 'encrypt',
  '--only takes transfers or encrypt.',
);
const tlsStore = TLS_STORES.get(values['tls-store'] ?? '');
assert.ok(
  tlsStore !== undefined || values['tls-store'] === undefined,
  '--tls-store takes minio or seaweedfs.',
);
assert.ok(
  commit !== undefined || !(hasBackupBucket || hasObjectBucket || tlsStore || only),
  '--backup-bucket, --objects, --tls-store and --only need --against.',
);
assert.ifError(skipWithout('weed') || undefined);
if (commit === undefined) assert.ifError(skipWithout('python-clients') || undefined);
if (values['tls-store'] === 'minio') assert.ifError(skipWithout('minio') || undefined);

// An interrupt fails the next transfer, so that the servers stop and their gigabytes of data are removed.
const interrupt = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());

await using closing = new AsyncDisposableStack();
// The system's temporary folder may be in memory, where syncs would cost nothing.
mkdirSync(benchPath('.cache'), { recursive: true });
const folder = closing.use(mkdtempDisposableSync(benchPath('.cache', 'tmp-'))).path;
process.env.TMPDIR = folder;
const startStore = async (): Promise<TestStore> =>
  closing.adopt(await startSeaweedFs(), (store) => store.stop());

const settings = { mib, rounds, interrupt: interrupt.signal };
let report: string;
if (commit === undefined) report = await compareBackups({ ...settings, folder, store: await startStore() });
else {
  const start = tlsStore === undefined ? startStore : () => startTlsStore(closing, tlsStore, folder);
  const store = hasBackupBucket || hasObjectBucket ? await start() : undefined;
  const newStorage = (): Storage => ({
    backup: store && hasBackupBucket ? store.newPrefix() : 'directory',
    ...(store && hasObjectBucket && { objects: store.newPrefix() }),
  });
  const place = (isBucket: boolean) => (isBucket ? 'a bucket' : 'a directory');
  const table = await compareVersions({ ...settings, commit, only, newStorage });
  report = `The objects are in ${place(hasObjectBucket)}, and the backup is in ${place(hasBackupBucket)}.\n\n${table}`;
}
console.log(
  `${renderMachine(currentMachine())}\nMedians of ${rounds} rounds, with TLS and SSE-KMS. ${report}`,
);
