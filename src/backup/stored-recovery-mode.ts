/**
 * Persists recovery mode for a single server that was found to lack changes that its backup repository has. A
 * server in recovery mode serves no requests. Otherwise one operator could configure a new repository, or
 * none, and revoked permissions would work again. Only a restore ends recovery mode, and that needs
 * multi-party approval, if the server requires it.
 */
import { writeFileSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { randomUUID } from '@lockholm/base/crypto/random';
import { pendingRestorePath, recoveryModePath } from '@lockholm/base/files/data-files';
import { replaceFileDurably, syncFolderNow } from '@lockholm/base/files/durable-file';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { BackupError } from './errors.ts';
import { folderRepository } from './repository/folder.ts';
import { predatesTheft } from './restore/later-theft.ts';
import type { PendingRestore } from './restore/pending-restore.ts';
import { isInRecoveryMode, recoveringPath } from './restore/recovery-files.ts';

/** How long to wait for the comparison with the repository. */
const REPOSITORY_MS = 30_000;

/**
 * Writes the file that keeps the server in recovery mode. `time` is the time of the server's state, in
 * milliseconds since the epoch, and `backup` is the location of the repository that is ahead of it. The
 * function is synchronous, because the caller exits at once.
 */
export function storeRecoveryMode(data: string, time: number, backup: string | null): void {
  if (isInRecoveryMode(data)) return;
  try {
    writeFileSync(recoveryModePath(data), `${time}\n${backup ?? ''}`, { mode: 0o600, flush: true });
  } finally {
    // A full disk leaves an empty file, which has the same effect.
    syncFolderNow(data);
  }
}

/**
 * Refuses to start in recovery mode: always rejects with BackupError `behind`. If `comparison` fails with
 * that code too, its error is used, because it names the point to roll forward to.
 */
export async function refuseInRecoveryMode(comparison: Promise<unknown> | undefined): Promise<never> {
  await Promise.race([comparison, delay(REPOSITORY_MS, undefined, { ref: false })]).catch(
    (error: unknown) => {
      if (error instanceof BackupError && error.code === 'behind') throw error;
    },
  );
  throw new BackupError(
    'behind',
    'This server was found behind its backup repository, so revoked permissions and disabled keys could work again. Start it with ' +
      'that repository, which must be readable, and run lockholm recover. To keep this state instead, run lockholm recover --keep',
  );
}

/**
 * Makes the next API process treat the data as restored to an earlier time, so that it suspends all accounts.
 * If a repository in a folder records a theft that the data does not, the promotion records it again.
 */
export async function acceptRolledBackData(data: string): Promise<void> {
  // The file is empty if the disk was full.
  const [firstLine, ...rest] = (await readFile(recoveryModePath(data), 'utf8')).split('\n');
  const [time, backup] = [Number(firstLine) || 0, rest.join('\n')];
  const isFolder = backup !== '' && !isBucketUrl(backup);
  const isBeforeTheft = isFolder && (await predatesTheft(folderRepository(backup), data, { at: time }));
  const pending: PendingRestore = {
    format: 2,
    id: randomUUID(),
    store: 'kept',
    isRecovery: true,
    clusters: [],
    proofs: [],
    backup: '',
    path: '',
    time,
    newestPoint: null,
    ...(isBeforeTheft && { predatesTheft: true }),
  };
  // An interrupted attempt to roll forward may have left a copy of the keys.
  await rm(recoveringPath(data), { recursive: true, force: true });
  await replaceFileDurably(pendingRestorePath(data), `${canonicalJson(pending)}\n`, 0o600);
}
