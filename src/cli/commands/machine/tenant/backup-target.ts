/**
 * Chooses where an HSM host sends the backups of its clusters. The choice is stored in the data folder.
 *
 * A tenant's host normally sends its backups to the server, encrypted to a *recovery key* that only the
 * tenant has.
 */

import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { shareDisk } from '@lockholm/base/files/disks';
import type { BackupTarget } from '@lockholm/keys/hsm-host/backup-target';
import type { HostFolder } from '@lockholm/server/supervisor/served-hsms';
import type { AddOptions } from '../../../enrollment/tenant-host.ts';
import {
  createRecoveryKey,
  defaultSecretsFolder,
  RECOVERY_KEY_FILE,
  readRecoveryKey,
} from '../../../hsm-client/recovery-key.ts';
import { printNotice } from '../../../terminal/output.ts';
import type { RecoveryOptions } from './options.ts';

export type BackupOptions = RecoveryOptions & Pick<AddOptions, 'profile'>;

/**
 * Returns the backup target for these options, and creates a recovery key if one is needed.
 *
 * A tenant's new host gets a recovery key by default. A host that already has HSMs does not, because its
 * owner has already stored the secrets elsewhere. A new key would probably stay on this disk alone, and the
 * HSMs would only appear to be backed up.
 *
 * @param newKeyFile The file of the default recovery key. For a restore, it is the key that decrypts the
 * backups.
 */
export async function chooseBackupTarget(
  { profile, recoveryKey, backupFolder, backupToServer }: BackupOptions,
  { data, hasHadHsms, backupTarget: stored }: HostFolder,
  newKeyFile = join(defaultSecretsFolder(), RECOVERY_KEY_FILE),
): Promise<BackupTarget> {
  if (backupToServer) return { kind: 'server' };
  if (backupFolder !== undefined) {
    await mkdir(backupFolder, { recursive: true, mode: 0o700 });
    if (shareDisk(backupFolder, data))
      printNotice(`${backupFolder} is on the disk of the HSMs, so it would be lost with them.`);
    return { kind: 'folder', folder: backupFolder };
  }
  const isNew = profile !== undefined && !hasHadHsms && stored.kind === 'none';
  const file = recoveryKey ?? (isNew ? newKeyFile : undefined);
  // Keep the stored target if the key's file is missing, which is normal, because the owner is asked to move
  // it away. If a new key were created instead, the owner would have no copy of it.
  if (file === undefined || (!existsSync(file) && stored.kind === 'recovery-key')) return stored;
  if (existsSync(file)) return { kind: 'recovery-key', recipient: (await readRecoveryKey(file)).recipient };
  const { recipient } = await createRecoveryKey(file);
  printNotice(
    `A recovery key was written to ${file}. Keep two copies away from this machine: no restore works without it.`,
  );
  return { kind: 'recovery-key', recipient };
}

export function backupTargetText(target: BackupTarget): string {
  switch (target.kind) {
    case 'recovery-key':
      return "New keys go into the server's backup, encrypted to your recovery key and under the unlock code.";
    case 'server':
      return "New keys go into the server's backup, encrypted under their cluster's unlock code.";
    case 'folder':
      return `The server's backup does not have these keys. They go to ${target.folder}, encrypted under the unlock code.`;
    case 'none':
      return (
        "The server's backup does not have these keys, so they are lost with this machine. To send them there, give\n" +
        'lockholm init --recovery-key FILE, which is created if it is missing, or on a machine of the operator --backup-to-server.'
      );
  }
}
