/**
 * The operations of the `lockholm` service with which a tenant checks the backup of its HSMs, and replaces
 * lost HSMs. An "image" is the snapshot of a cluster that is stored in the server's own backup.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError } from '@lockholm/base/errors';
import { FormatVersionError, headerOfBackup } from '@lockholm/keys/hsm/host';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { BACKUP_PART_SIZE } from '@lockholm/keys/hsm-host/backup-files';
import type { Location } from '@lockholm/keys/hsm-host/hosts';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { operationsOf, type Resolver } from '@lockholm/platform/service/operation';
import { existing, noResource } from '@lockholm/platform/service/resolvers';
import { backupRowId, hsmBackupTable, newBackup } from '../backup.ts';
import { requireBackup, requireReady } from '../backups.ts';
import type { CloudHsm } from '../cloudhsm.ts';
import { markHsmsLost } from '../cluster/mark-lost.ts';
import { type ClusterRecord, type HsmRecord, putCluster, type StoredCluster } from '../cluster.ts';
import { requireCluster } from '../clusters.ts';
import { invalidRequest, resourceNotFound } from '../errors.ts';
import type { StoredImage } from '../images/image.ts';
import { isTenantMachine } from '../machines/machine.ts';
import { addHsm } from '../operations/create-hsm.ts';
import { clusterResource } from '../resources.ts';
import { machineProblem, requireBackupAt } from '../rules/machine.ts';
import type { MachineParts } from './manage.ts';

const operation = operationsOf<typeof model, MachineParts>();
/** The most bytes of an image that one GetHsmImage call returns. */
const PAGE = 4 * 1024 * 1024;

/**
 * Resolves the cluster, and also requires the CloudHSM action `alsoNeeds`. These operations have the same
 * effect as that action, so a policy that denies it must stop them too.
 */
const onCluster =
  (alsoNeeds: string): Resolver<{ readonly ClusterId: string }, StoredCluster, MachineParts> =>
  async (...given) => {
    const { resolved, targets } = await existing(clusterResource, 'ClusterId')(...given);
    return { resolved, targets: [...targets, ...targets.map((each) => ({ ...each, action: alsoNeeds }))] };
  };

/**
 * Removes an HSM without a last backup. If its machine answers, the caller must ask for the erasure, so that
 * a machine which has just come back does not lose the only copy of its keys.
 */
export const markHsmLost = operation('MarkHsmLost', {
  on: onCluster('cloudhsm:DeleteHsm'),
  accepts: 'all',
  readOnly: false,
  audit: ['ClusterId', 'HsmId', 'Erase'],
  async run({ HsmId, Erase }, call, stored, { cloudHsm: parts }) {
    const { value: cluster } = stored;
    const hsm = cluster.hsms.find(({ id }) => id === HsmId);
    if (hsm === undefined) {
      if (cluster.lost?.some(({ id, markedLost }) => id === HsmId && markedLost !== undefined))
        return { IsErasing: false };
      throw resourceNotFound(`The cluster has no HSM ${HsmId}.`);
    }
    const isReachable = machineProblem(cluster, hsm, parts.host) === undefined;
    // A tenant's machine can answer and still never finish a deletion, so such an HSM may be marked as lost.
    // That is not allowed on an operator's machine, where the HSM's process would be left running.
    const isStuck = hsm.state === 'DELETE_IN_PROGRESS' && isTenantMachine(hsm.machine);
    if (isReachable && !Erase && !isStuck)
      throw invalidRequest(
        `The machine of ${HsmId} answers. Unlock the HSM, or add --erase to erase it without a backup.`,
      );
    const isErased = isReachable && Erase === true;
    call.record.responseElements = { isErased };
    await call.commit(
      isErased
        ? eraseWithoutBackup(stored, hsm, call.time, parts)
        : markHsmsLost(stored, ({ id }) => id === HsmId, call.time, parts),
    );
    parts.reconcile(stored.id);
    return { IsErasing: isErased };
  },
});

function eraseWithoutBackup(
  stored: StoredCluster,
  { lastBackup, ...hsm }: HsmRecord,
  now: number,
  { timers }: CloudHsm,
): RowsChange {
  const { account, region, id: clusterId, start, hsms } = stored.value;
  const leaving = { deleted: now, deletedIn: start, ...hsm, state: 'DELETE_IN_PROGRESS' } as const;
  return joinChanges(
    putCluster(stored, { hsms: hsms.map((each) => (each.id === hsm.id ? leaving : each)) }),
    timers.deleteHsm({ account, region, clusterId, hsmId: hsm.id }, now),
    lastBackup === undefined ? {} : timers.takeBackup({ account, region, backupId: lastBackup }, now),
  );
}

/** Returns why a new key would not be backed up, or nothing if it would be. */
export const describeKeyBackup = operation('DescribeKeyBackup', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['ClusterId'],
  async run({ ClusterId: id }, call, _, { cloudHsm: { clusters, images } }) {
    const cluster = id === undefined ? undefined : requireCluster(await clusters.get(call, id), id).value;
    const Problem = images.whyNotBackedUp(cluster);
    return Problem === undefined ? {} : { Problem };
  },
});

/**
 * Returns a page of the cluster's newest image.
 *
 * An image and the code that unlocks the HSMs together reveal even non-extractable keys, which a tenant
 * cannot otherwise get from HSMs on the operator's machines. So the whole image is returned only if it is
 * encrypted under a recovery key, which is kept by the owner of the HSMs' machine, who already had their
 * files. For any other image, the caller gets only the header, which is not secret: an HSM that restores the
 * image shows it to anyone.
 */
export const getHsmImage = operation('GetHsmImage', {
  on: onCluster('cloudhsm:DescribeBackups'),
  accepts: 'all',
  readOnly: true,
  audit: ['ClusterId', 'Offset'],
  async run({ Offset: offset = 0 }, _call, { value: cluster }, { cloudHsm: { images, clusterBackups } }) {
    const image = images.newestOf(cluster.id);
    const KeyIds = offset === 0 ? await clusterBackups.keysSince(cluster, undefined) : [];
    if (image === undefined) {
      const Problem = images.whyNotBackedUp(cluster) ?? 'No image of it has been made yet.';
      return { KeyIds, NewerKeyIds: KeyIds, Problem };
    }
    const { target = 'server', recipient } = image.remote ?? {};
    const part = await readImage(
      cluster.account,
      image,
      target === 'recovery-key' ? offset : 0,
      PAGE,
      images,
    );
    const hasMore = target === 'recovery-key' && offset + PAGE < image.content.size;
    return {
      KeyIds,
      NewerKeyIds: offset === 0 ? await clusterBackups.keysMissingFrom(cluster, image) : [],
      Image: {
        BackupId: image.backupId,
        Created: image.created,
        Target: target,
        ...(recipient && { Recipient: recipient }),
        Part: target === 'server' ? headerOf(part) : part,
        ...(hasMore && { NextOffset: offset + PAGE }),
      },
    };
  },
});

function headerOf(start: Buffer): Buffer {
  try {
    const header = headerOfBackup(start);
    if (header !== undefined) return header;
  } catch (error) {
    if (error instanceof FormatVersionError)
      throw invalidRequest(`The image cannot be used: ${error.message}.`);
    throw error;
  }
  throw invalidRequest('The image is not a backup of an HSM.');
}

async function readImage(
  account: string,
  image: StoredImage,
  at: number,
  size: number,
  images: CloudHsm['images'],
) {
  const part = await images.read(account, image, at, size);
  if (part !== undefined) return part;
  throw new ServiceError(
    'ConflictException',
    `The image ${image.backupId} cannot be read from the server's backup. Ask its operator to run lockholm backup verify.`,
  );
}

/**
 * Like CreateHsm for a cluster without HSMs, but the caller chooses the backup, which may be the newest
 * image.
 */
export const restoreHsm = operation('RestoreHsm', {
  on: onCluster('cloudhsm:CreateHsm'),
  accepts: 'all',
  readOnly: false,
  audit: ['ClusterId', 'AvailabilityZone', 'BackupId'],
  async run({ AvailabilityZone, BackupId: id }, call, stored, { cloudHsm: parts }) {
    const { value: cluster } = stored;
    if (cluster.state !== 'ACTIVE' || cluster.hsms.length > 0)
      throw invalidRequest(
        `The cluster ${cluster.id} has HSMs or was never activated, so it is not restored.`,
      );
    const image = parts.images.newestOf(cluster.id);
    const row = await parts.backups.get(cluster, id);
    const provide = async (location: Location, placed: ClusterRecord): Promise<RowsChange> => {
      if (image?.backupId === id && image.remote?.target === 'server')
        await sendImage(image, location, parts);
      if (image?.backupId === id && row === undefined) return adoptImage(image, location, placed, parts);
      if (requireReady(requireBackup(row, id)).clusterId !== cluster.id)
        throw invalidRequest(`The backup ${id} is of another cluster.`);
      return requireBackupAt(location, placed, id, parts);
    };
    const { HsmId = '' } = await addHsm({ AvailabilityZone }, call, stored, parts, { id, provide });
    return { HsmId };
  },
});

/** Returns the change that makes the image a backup of the cluster, with its file on the machine. */
async function adoptImage(
  { backupId, created, content }: StoredImage,
  location: Location,
  cluster: ClusterRecord,
  { host }: CloudHsm,
): Promise<RowsChange> {
  const { machine } = location;
  const found = await host.callAt(location, 'hasBackup', { backupId }).catch(explainRefusal);
  if (machine === undefined || !found.exists)
    throw invalidRequest(
      'The machine of this zone does not have the image. Set it up with lockholm init --restore.',
    );
  const backup = { ...newBackup(cluster, backupId, created), state: 'READY', content } as const;
  return hsmBackupTable.insert(backupRowId(backup, backupId), { ...backup, machines: [machine] });
}

async function sendImage(image: StoredImage, location: Location, { host, images }: CloudHsm): Promise<void> {
  // With the unlock code, the image reveals non-extractable keys. So a tenant's machine must not receive an
  // image from the operator's machines, even if it claims to be set up with `--backup-to-server`.
  if (isTenantMachine(location.machine) && !isTenantMachine(image.remote?.machine))
    throw invalidRequest(
      "An image from the operator's machines is restored only on the operator's machines.",
    );
  if (host.find(location)?.backupTarget.kind !== 'server')
    throw invalidRequest('The machine of this zone must be set up with --backup-to-server.');
  const {
    backupId,
    content: { size },
  } = image;
  const whole = await readImage(location.account, image, 0, size, images);
  for (let offset = 0; offset < size; offset += BACKUP_PART_SIZE) {
    const part = whole.subarray(offset, offset + BACKUP_PART_SIZE);
    await host.callAt(location, 'writeBackup', { backupId, size, offset, part }).catch(explainRefusal);
  }
}

function explainRefusal(error: unknown): never {
  throw error instanceof HsmError ? invalidRequest(`The HSM machine failed: ${error.message}.`) : error;
}
