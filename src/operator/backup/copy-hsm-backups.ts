/** Copies backups of HSM clusters, which are ciphertext, into a backup of the server. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { HSM_BACKUPS_FOLDER, hsmBackupsPath } from '../../hsm-host/files.ts';
import { syncFolder } from '../../platform/database/durable-file.ts';
import type { BackupRecord as HsmBackup, MadeBackups } from '../../services/cloudhsm/index.ts';
import { type Copied, copyHashed } from './copy-file.ts';
import type { BackupFile } from './manifest.ts';

interface CopiedBackups extends Pick<MadeBackups, 'backups' | 'problems'> {
  readonly files: readonly BackupFile[];
}

/**
 * Resolves with the backups that were copied or are on another machine. A damaged file is reported in `problems`. If it
 * is the newest backup of its cluster, the newest intact one is copied instead.
 */
export async function copyHsmBackups(
  data: string,
  folder: string,
  { backups, older, problems }: MadeBackups,
  signal: AbortSignal,
): Promise<CopiedBackups> {
  const files: BackupFile[] = [];
  const kept: HsmBackup[] = [];
  const found = new Map(problems);
  const wanted = new Set(backups);
  /** Clusters whose newest backup is damaged, until an older one is copied. */
  const withoutBackup = new Set<string>();
  const target = hsmBackupsPath(folder);
  await mkdir(target, { mode: 0o700 });
  for (const backup of [...backups, ...older].sort((a, b) => b.created - a.created)) {
    const { id, clusterId, elsewhere } = backup;
    if (elsewhere !== undefined) {
      if (wanted.has(backup)) kept.push(backup);
      continue;
    }
    if (!wanted.has(backup) && !withoutBackup.has(clusterId)) continue;
    const copied = await copyOne(data, target, backup, signal);
    if (typeof copied === 'object') {
      kept.push(backup);
      files.push({ path: `${HSM_BACKUPS_FOLDER}/${id}`, ...copied });
      withoutBackup.delete(clusterId);
    } else if (wanted.has(backup)) {
      found.set(clusterId, [found.get(clusterId) ?? [], copied].flat().join(' '));
      if (kept.every((newer) => newer.clusterId !== clusterId)) withoutBackup.add(clusterId);
    }
  }
  if (files.length > 0) await syncFolder(target);
  else await rm(target, { recursive: true });
  return { backups: kept, problems: found, files };
}

/** Resolves with the reason if the file is damaged. Rejects if the copy cannot be written. */
async function copyOne(
  data: string,
  target: string,
  { id, content }: HsmBackup,
  signal: AbortSignal,
): Promise<Copied | string> {
  const path = join(hsmBackupsPath(data), id);
  const to = join(target, id);
  try {
    const copied = await copyHashed(path, to, { signal });
    if (copied.sha256 === content?.sha256) return copied;
    await rm(to);
    return `The file of its backup was changed: ${path}. Put it back as it was, or delete that backup.`;
  } catch (error) {
    const { code, syscall, path: failed } = error as NodeJS.ErrnoException;
    if (syscall !== 'read' && failed !== path) throw error;
    await rm(to, { force: true });
    const state = code === 'ENOENT' ? 'is gone' : `cannot be read (${code})`;
    return `The file of its backup ${state}: ${path}. Put it back, or delete that backup.`;
  }
}
