/** Makes sure that the machine of a new HSM has the file of the backup which that HSM will restore. */
import { ServiceError } from '@lockholm/base/errors';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { BACKUP_PART_SIZE } from '@lockholm/keys/hsm-host/backup-files';
import type { Location } from '@lockholm/keys/hsm-host/hosts';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { CloudHsm } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import type { StoredImage } from '../images/image.ts';
import { ownerOf } from '../key-lists/stored-lists.ts';
import { requireBackupAt } from '../machines/placement.ts';
import { backupRowId, hsmBackupTable, newBackup } from '../model/backup.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';
import { type HsmBackup, onceStarted } from './hsm-backups.ts';

/** Whether the server can write an image to a machine. Only its owner can decrypt or read any other image. */
export const isSentByServer = ({ remote }: StoredImage): boolean => (remote?.target ?? 'server') === 'server';

/**
 * Sends the backup to the machine if it is an image, and returns the change that records the file. The image
 * then becomes a CloudHSM backup. Throws CloudHsmInvalidRequestException if the machine cannot get the file.
 */
export async function provideBackup(
  { id, created, row, image }: HsmBackup,
  location: Location,
  cluster: ClusterRecord,
  parts: CloudHsm,
): Promise<RowsChange> {
  if (image !== undefined && isSentByServer(image)) await sendImage(image, location, parts);
  if (row !== undefined || image === undefined) return requireBackupAt(location, cluster, id, parts);
  const { machine } = location;
  const found = await parts.host.callAt(location, 'hasBackup', { backupId: id }).catch(explainRefusal);
  if (!found.exists)
    throw invalidRequest(
      'The machine of this zone does not have the image. Set it up with lockholm init --restore.',
    );
  const list = await parts.lists.read(ownerOf(cluster), image.content);
  if (list !== undefined) await parts.lists.add(ownerOf(cluster), list, 'backup', parts.clock.now());
  const backup = { ...newBackup(cluster, id, created), state: 'READY', content: image.content } as const;
  return hsmBackupTable.insert(backupRowId(backup, id), {
    ...backup,
    ...(machine && { machines: [machine] }),
  });
}

/** Throws CloudHsmInvalidRequestException unless the server may send the image to this machine. */
export function requireRecipient(image: StoredImage, location: Location, { host }: CloudHsm): void {
  // With the unlock code, the image reveals non-extractable keys. So a tenant's machine must not receive an
  // image from the operator's machines, even if it claims to be set up with `--backup-to-server`.
  if (isTenantMachine(location.machine) && !isTenantMachine(image.remote?.machine))
    throw invalidRequest(
      "An image from the operator's machines is restored only on the operator's machines.",
    );
  if (location.machine !== undefined && host.find(location)?.backupTarget.kind !== 'server')
    throw invalidRequest('The machine of this zone must be set up with --backup-to-server.');
}

async function sendImage(image: StoredImage, location: Location, parts: CloudHsm): Promise<void> {
  requireRecipient(image, location, parts);
  const { backupId, content } = image;
  const { size } = content;
  const whole = await parts.images.read(location.account, image, 0, size);
  if (whole === undefined) throw unreadableImage(image);
  const host = parts.host.find(location);
  if (host === undefined) throw invalidRequest('The HSM machine did not answer: try again.');
  for (let offset = 0; offset < size; offset += BACKUP_PART_SIZE) {
    const part = whole.subarray(offset, offset + BACKUP_PART_SIZE);
    await onceStarted(host, () => host.call('writeBackup', { backupId, size, offset, part })).catch(
      explainRefusal,
    );
  }
}

export const unreadableImage = ({ backupId }: StoredImage): ServiceError =>
  new ServiceError(
    'ConflictException',
    `The image ${backupId} cannot be read from the server's backup. Ask its operator to run lockholm backup verify.`,
  );

function explainRefusal(error: unknown): never {
  throw error instanceof HsmError ? invalidRequest(`The HSM machine failed: ${error.message}.`) : error;
}
