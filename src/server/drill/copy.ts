/**
 * Restores a backup into a temporary folder, and starts a server on that copy, for a restore drill or for the
 * retrieval of objects. The copy has no access to the live database or hosts, and is removed afterwards.
 */

import { addAbortListener } from 'node:events';
import { statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { bucketRepository, RepositoryCipher } from '@lockholm/backup/repositories';
import { type RestoreOptions, type RestoreResult, restoreBackup } from '@lockholm/backup/restore';
import { openDataFolder } from '@lockholm/base/files/data-folder';
import { findOtherOwner } from '@lockholm/base/files/folder-owner';
import { MIB } from '@lockholm/base/lru-cache';
import { withCommandProxies } from '@lockholm/base/net/proxy';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { backupBucket } from '@lockholm/settings/backup';
import { loadSettings, type Settings } from '@lockholm/settings/settings';
import { backupKeyOfBackend, type CommandKeys, openCommandKeys } from '../key-host/commands.ts';
import { createScratch } from '../supervisor/drill-scratch.ts';
import { apiProcessProgram } from '../supervisor/serve.ts';
import { startSupervisor } from '../supervisor/supervisor.ts';
import type { Supervisor, SupervisorOptions } from '../supervisor/supervisor-options.ts';
import type { CopyOptions } from './contract.ts';

/**
 * A copy must leave a tenth of the scratch disk free, or this many bytes if that is less, because the live
 * server may share the disk. Below half of that, the live server removes deleted content without waiting for
 * its backup.
 */
const RESERVED_BYTES = 4096 * MIB;

export interface Copy extends CopyOptions {
  readonly settings: Settings;
  readonly repository: string;
  readonly keys: CommandKeys;
  /** The path of the seal, and the data folder of the live server. */
  readonly seal: string;
  readonly liveData: string;
  readonly scratch: string;
  /** The data folder of the copy, once it is restored. */
  readonly data: string;
}

/**
 * Loads the root keys, and creates the private folder for a copy. `closing` undoes both. `need` explains in
 * an error message why the seal is needed. If the process runs as root, it switches to the server's user.
 */
export async function prepareCopy(
  settings: Settings,
  options: CopyOptions,
  need: string,
  closing: AsyncDisposableStack,
): Promise<Copy> {
  const { backup: repository } = settings;
  if (repository === null)
    throw new Error(
      'No backup repository is set. Name the server’s settings with --config, or give --backup.',
    );
  // The copy shares the server's record of a refused PIN, or repeated drills would lock the PKCS#11 token
  // that unseals the server. Root keeps its own record, because it must not write into another user's folder.
  const isOwner = statSync(settings.data, { throwIfNoEntry: false })?.uid === process.getuid?.();
  const pinFolder = isOwner ? settings.data : undefined;
  const keys = closing.use(await openCommandKeys(settings, options.findShares, need, pinFolder));
  const { Rotating, Path: seal } = await keys.backend.call({ call: 'describe' });
  // Refuse a seal that is being rotated, because the copy's API process would complete the rotation, and
  // rewrite the seal's file.
  if (Rotating) throw new Error('The seal is being rotated. Repeat the command when that is complete.');
  becomeOwner(settings.data, keys);
  const { path: liveData } = await openDataFolder(settings.data);
  const scratch = await createScratch(liveData, options.scratch ?? liveData, closing);
  return { ...options, settings, repository, keys, seal, liveData, scratch, data: join(scratch, 'data') };
}

/**
 * Switches to the user who owns the data folder. The keys are loaded first, because only root may be able to
 * read the seal. The rest of the work runs as that user.
 */
function becomeOwner(data: string, keys: CommandKeys): void {
  const owner = findOtherOwner(data);
  if (owner === undefined) return;
  keys.holdKeys();
  process.chdir('/');
  process.setgroups?.([]);
  process.setgid?.(owner.gid);
  process.setuid?.(owner.uid);
}

export async function restoreCopy(
  { settings, repository, keys, scratch, data, signal, progress, onOutage }: Copy,
  part: Pick<RestoreOptions, 'tables' | 'at' | 'selection' | 'chosen'>,
): Promise<RestoreResult> {
  const bucket = backupBucket(withCommandProxies(settings));
  const client = bucket && new BucketClient(bucket, { onOutage });
  // Closing the client ends its wait for a store that is down.
  using _ = addAbortListener(signal, () => client?.close());
  return await restoreBackup({
    ...part,
    backup: repository,
    repository:
      client && bucketRepository(client, new RepositoryCipher(await backupKeyOfBackend(keys.backend))),
    data,
    waitsForContent: true,
    openSeal: (point) => keys.requireOpens(point).then(() => backupKeyOfBackend(keys.backend)),
    progress(bytes) {
      signal.throwIfAborted();
      requireSpace(scratch, 0);
      progress('restored', bytes);
    },
  }).finally(() => signal.throwIfAborted());
}

/** Throws unless the folder's disk would keep enough free space after `bytes` more are written. */
export function requireSpace(folder: string, bytes: number): void {
  const { bavail, blocks, bsize } = statfsSync(folder);
  if (bavail * bsize - bytes < Math.min((blocks * bsize) / 10, RESERVED_BYTES))
    throw new Error('The disk has no space for a copy of the data. Name a folder on another with --scratch.');
}

/** Starts an API process on the copy. `argument` selects what it does instead of serving clients. */
export function startCopy(
  { settings, keys, data, signal }: Copy,
  argument: string,
  handlers: Pick<SupervisorOptions, 'onDrill' | 'onReady' | 'onRefused' | 'onFatal'>,
): Supervisor {
  signal.throwIfAborted();
  // The copy gets the default settings, so it has no address of the live database, repository, bucket or
  // hosts. It needs the paths of the seal and of the key host's key only to keep their files out of its
  // sandbox.
  const { seal, keyHost, keyHostKey, sandbox } = settings;
  const own = {
    ...loadSettings({ flags: { data, sandbox }, env: {}, cwd: data }),
    seal,
    keyHost,
    keyHostKey,
  };
  const supervisor = startSupervisor({
    apiProcess: { ...apiProcessProgram(own), argv: [argument] },
    data,
    keys: keys.backend,
    isSealShared: true,
    ...handlers,
  });
  signal.addEventListener('abort', () => supervisor.stop());
  return supervisor;
}
