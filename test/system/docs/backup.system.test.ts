/** Runs the commands of the pages on backups and recovery, with `--tls auto`. */
import assert from 'node:assert/strict';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  lockholmFunction,
  runShell,
  sectionBlocks,
  serveFunction,
  shellBlocks,
} from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

// Subjects: src/backup/ src/server/drill/ src/cli/commands/backup

const PAGE = 'docs/operations/backup-and-restore.md';
const RECOVERY = 'docs/operations/recovery.md';
/** A server reports `BackupStale` until it has filled a new repository. */
const AWAIT_FIRST_BACKUP = 'until lockholm status --check --data data > /dev/null; do sleep 1; done';

test('set-up, drill, disaster, move and going back in time work, and keep the certificate authority', async (t) => {
  const { path: cwd, remove } = await temporaryFolder();
  t.after(remove);
  for (const name of ['seal', 'backups']) await mkdir(join(cwd, name), { mode: 0o700 });
  // Pruning is irreversible, so a reader must not run it by copying the commands for another task.
  assert.deepEqual(
    shellBlocks(PAGE)
      .filter((block) => block.includes('backup prune'))
      .map((block) => block.trim()),
    ['lockholm backup prune --now'],
  );
  const page = [
    ...sectionBlocks(PAGE, 'Set up backups without init'),
    ...sectionBlocks(PAGE, 'Test the backup with a restore drill'),
    // The lost server may have had its seal at the default path.
    'unset LOCKHOLM_SEAL\n',
    ...sectionBlocks(RECOVERY, 'A server without a recovery folder is lost'),
    ...sectionBlocks(PAGE, 'Move a server to another machine'),
    ...sectionBlocks(RECOVERY, 'Go back to an earlier time'),
    ...sectionBlocks(PAGE, 'On-demand backups'),
    ...sectionBlocks(PAGE, 'Erase deleted data from backups'),
  ]
    .join('WHEN=$(date -u +%FT%TZ)\n')
    .replace('/media/safe/lockholm/seal', '/mnt/seal/seal')
    // Without `init`, the commands do not find the server unless they name its folder.
    .replace('backup drill', '$& --data data')
    .replace('backup hand-over', '$& --data new')
    .replace(/backup (?:create|list|prune)/g, '$& --data past')
    .replaceAll('/mnt', cwd)
    .replace(/^lockholm backup restore .* new$/m, 'stop\n$&')
    .replace(/recover(?= --data| --resume)/g, '$& --yes')
    .replace('backup prune', '$& --yes')
    .replace('lockholm status --data data', `${AWAIT_FIRST_BACKUP}\n$&`)
    .replace(/^lockholm admin wait --data new$/m, '$&\n! lockholm status --data new')
    .replace(/^lockholm (serve .*) &$/gm, '$1');
  const env = {
    ...programEnvironment,
    PATH: process.env.PATH ?? '',
    LOCKHOLM_LISTEN: '127.0.0.1:0',
    LOCKHOLM_TLS: 'auto',
  };
  const { code, stdout, stderr } = await runShell([lockholmFunction, serveFunction, page].join('\n'), {
    cwd,
    env,
  });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /The drill passed(?:.*The recovery is complete){3}.*now begins at/s);
  assert.match(stdout, /serve --data \S+new --listen 127.0.0.1:0 --admin-listen ''\n.*NotPromoted/s);
  assert.match(stdout, /and is complete.*no changes were lost/s);
  assert.match(stdout, /backup delete unknown-\S+ --gone --data \S+past\n/);
  assert.doesNotMatch(stdout + stderr, /BackupStale|did not shut down cleanly/);
  for (const name of ['tls/ca.pem', 'tls/ca.key'])
    assert.deepEqual(await readFile(join(cwd, 'new', name)), await readFile(join(cwd, 'data', name)));
});
