/**
 * Distinguishes a server that has lost its database from a new server. Both start on empty storage. If the
 * first started as a new server, it would report that it is healthy, and serve clients without their keys.
 */

import { dirname } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { quoteForShell } from '@lockholm/base/text/printable';
import { backupBucket } from '@lockholm/settings/backup';
import type { Settings } from '@lockholm/settings/settings';
import { BackupError } from '../errors.ts';
import { accessThrough, repositoryProcess } from '../repository/access.ts';
import { readIdentity } from '../repository/identity.ts';
import { restoreCommand } from './restore-command.ts';

/**
 * Returns what the backup repository shows about an earlier server, or undefined if the repository is unused.
 * It needs no seal. Rejects with BackupError if the repository cannot be read, because that proves nothing.
 */
export async function findBackupEvidence(settings: Settings): Promise<string | undefined> {
  const { backup } = settings;
  if (backup === null) return undefined;
  const isUsed = await hasRecoveryPoints(backup, settings).catch((cause: unknown) => {
    throw new BackupError('unavailable', `backup ${backup}: ${messageOf(cause)}`, cause);
  });
  return isUsed ? `the backup repository ${backup} has recovery points` : undefined;
}

async function hasRecoveryPoints(path: string, settings: Settings): Promise<boolean> {
  const bucket = backupBucket(settings);
  // The names of recovery points are not encrypted, so any key lists them.
  const key = { generation: 1, key: Buffer.alloc(32).toString('base64') };
  const child = repositoryProcess({ path, key, bucket });
  try {
    const repository = accessThrough(child, new AbortController().signal);
    // An unmounted disk has no recovery points either.
    if (bucket === undefined) await readIdentity(repository);
    return (await repository.list('points')).length > 0;
  } finally {
    child.kill();
  }
}

/** Returns the error that refuses a start on empty storage. `evidence` says why the server is not new. */
export function lostDatabase(settings: Settings, evidence: string): BackupError {
  const { data, store, backup } = settings;
  const command = restoreCommand({ data, backup }) + restoreFlags(settings);
  const hasPassword = store !== null && new URL(store).password !== '';
  const lines = [
    `${store === null ? `${data} has no database` : 'The database is empty'}, but ${evidence}. The server was not started.`,
    store === null ? 'Check the setting data, and that its disk is mounted.' : 'Check the setting store.',
    `If the database is lost, restore it with the old server's seal (docs/operations/recovery.md): \`${command}\``,
    ...(hasPassword ? ['First set LOCKHOLM_STORE_PASSWORD_FILE to a file with the database password.'] : []),
    'A new server needs an empty data folder, and a new repository from lockholm backup init.',
  ];
  return new BackupError('target', lines.join('\n'));
}

/**
 * Returns the flags that lead a restore to this server's repository and storage. They may not be in a
 * configuration file, and without `--store` the command would restore into SQLite.
 */
function restoreFlags(settings: Settings): string {
  const { data, seal, keyHost, store, objects } = settings;
  const flags = {
    // A seal in the data folder was lost with the database, and this start has created another.
    seal: keyHost === null && dirname(seal) !== data ? seal : null,
    'backup-endpoint': settings.backupEndpoint,
    'backup-ca': settings.backupCa,
    'backup-credentials': settings.backupCredentials,
    store: store && Object.assign(new URL(store), { password: '' }).href,
    'store-password-file': settings.storePasswordFile,
    ...(objects !== null && {
      objects: unusedPrefix(objects),
      'objects-endpoint': settings.objectsEndpoint,
      'objects-ca': settings.objectsCa,
      'objects-credentials': settings.objectsCredentials,
    }),
  };
  return Object.entries(flags)
    .map(([name, value]) => (value === null ? '' : ` --${name} ${quoteForShell(value)}`))
    .join('');
}

/** A restore never writes to the prefix of the lost server. */
const unusedPrefix = (url: string): string => `${url}${new URL(url).pathname === '' ? '/' : '-'}restored`;
