/**
 * The operation GetHsmImage, from which the CLI learns what a restore of a cluster would recover and lose.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError } from '@lockholm/base/errors';
import { FormatVersionError, headerOfBackup } from '@lockholm/keys/hsm/host';
import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import type { NeededKeys, StoreKey } from '@lockholm/kms';
import { operationsOf } from '@lockholm/platform/service/operation';
import type { CloudHsm } from '../../dependencies.ts';
import { invalidRequest } from '../../errors.ts';
import { hasSameChanges, reportedChanges, wentBack } from '../../images/change-counts.ts';
import type { StoredImage } from '../../images/image.ts';
import { findReverted } from '../../images/reverts.ts';
import { findMissing, mayHaveAny } from '../../key-lists/compare.ts';
import { includesAll } from '../../key-lists/last-copy.ts';
import {
  chooseBackup,
  type HsmBackup,
  type LocatedBackup,
  listBackups,
  locateBackups,
  rankBackups,
} from '../../lifecycle/hsm-backups.ts';
import { compareHsms, findKeySource } from '../../lifecycle/missing-keys.ts';
import { unreadableImage } from '../../lifecycle/provide-backup.ts';
import type { ClusterRecord } from '../../model/cluster.ts';
import { type ClusterParts, noSuchBackup, onCluster } from './recovery.ts';

const operation = operationsOf<typeof model, ClusterParts>();
/** The most bytes of an image that one call returns. */
const PAGE = 4 * 1024 * 1024;
const MAX_ALTERNATIVES = 10;

/**
 * Returns the backup that a restore would use, or the one that the caller names, and compares it and the HSMs
 * with the keys that KMS needs. With an offset, it only returns a further page of the cluster's image.
 *
 * A backup and the code that unlocks the HSMs together reveal even non-extractable keys, which a tenant
 * cannot otherwise get from HSMs on the operator's machines. So a whole backup is returned only if it is
 * encrypted under a recovery key, which is kept by the owner of the HSMs' machine, who already had their
 * files. For any other backup, the caller gets only the header, which is not secret: an HSM that restores the
 * backup shows it to anyone.
 */
export const getHsmImage = operation('GetHsmImage', {
  on: onCluster('cloudhsm:DescribeBackups'),
  accepts: 'all',
  readOnly: true,
  audit: ['ClusterId', 'BackupId', 'Offset'],
  async run({ BackupId, Offset = 0 }, _call, { value: cluster }, { cloudHsm: parts }) {
    if (Offset > 0) return readFurtherPage(cluster, Offset, parts);
    const { needed, list, missing, complete } = await compareHsms(cluster, parts);
    const all = await listBackups(cluster, parts);
    const backup = await chooseBackup(
      cluster,
      all.filter(({ id }) => id === (BackupId ?? id)),
      needed,
      parts,
    );
    if (backup === undefined && BackupId !== undefined) throw noSuchBackup(cluster, BackupId);
    const source = await findKeySource(cluster, missing, parts);
    const isRelated = source !== undefined && source.cluster.id !== cluster.id;
    // Without HSMs every key is missing, and the question is what the chosen backup leaves behind.
    const wanted =
      cluster.hsms.length > 0 && missing.length > 0 ? missing : backup ? (backup.missing ?? []) : needed.keys;
    // Any answer without the image could lead the caller to give up a key that the image has.
    if (parts.images.isUnread && BackupId === undefined) throw unreadRepository();
    const Problem = parts.images.whyNotBackedUp(cluster);
    return {
      KeyIds: idsOf(needed.keys),
      ...(needed.isPartial && { IsPartial: true }),
      NewerKeyIds: idsOf(backup?.missing ?? needed.keys),
      HsmMissingKeyIds: idsOf(missing),
      CompleteHsmIds: complete,
      ...comparePending(needed, list, backup?.list),
      ...(backup && { Image: await describeBackup(cluster, backup, parts) }),
      ...(backup && findUnreadBackup(backup)),
      ...(await compareChanges(cluster, backup, parts)),
      ...(backup?.missing?.length !== 0 && (await findAlternatives(cluster, all, { needed, wanted }, parts))),
      ...(isRelated && {
        Related: {
          ClusterId: source.cluster.id,
          IsChecked: source.isChecked,
          IsDeleted: source.cluster.state !== 'ACTIVE',
          ...(source.backupId && { BackupId: source.backupId }),
        },
      }),
      ...(Problem !== undefined && { Problem }),
    };
  },
});

const unreadRepository = () =>
  new ServiceError(
    'ConflictException',
    "The server's backup cannot be read now, and may have keys that no other backup has. To restore another backup anyway, name it with --backup. The operator can find the reason with: lockholm status",
  );

/** Names a better backup that cannot be read, unless the chosen one is known to have all its keys. */
const findUnreadBackup = ({ list, passedOver }: LocatedBackup): Pick<model.BackupReport, 'UnreadBackupId'> =>
  passedOver === undefined || includesAll(list, passedOver.list) ? {} : { UnreadBackupId: passedOver.id };

/** Names the reverted HSMs, and compares the backup with the state to which they were reverted. */
async function compareChanges(
  cluster: ClusterRecord,
  backup: HsmBackup | undefined,
  parts: CloudHsm,
): Promise<Pick<model.BackupReport, 'RevertedHsmIds' | 'IsOlderThanHsms'>> {
  const reverted = await findReverted(cluster, parts);
  const counts = { ...reportedChanges(cluster.hsms, parts.host), ...Object.fromEntries(reverted) };
  const content = backup?.content;
  const isOlder = content && !wentBack(content, counts) && !hasSameChanges(content, counts);
  return {
    ...(reverted.size > 0 && { RevertedHsmIds: [...reverted.keys()] }),
    ...(isOlder && { IsOlderThanHsms: true }),
  };
}

/** Compares the keys that are scheduled for deletion with the lists of the HSMs and of the backup. */
function comparePending(
  { pending: keys = [] }: NeededKeys,
  inHsms: KeyList | undefined,
  inBackup: KeyList | undefined,
): Pick<model.BackupReport, 'PendingDeletion'> {
  if (keys.length === 0) return {};
  const missingFrom = (list: KeyList | undefined) => findMissing({ keys, isPartial: false }, list);
  return {
    PendingDeletion: {
      KeyIds: idsOf(keys),
      NewerKeyIds: idsOf(missingFrom(inBackup) ?? keys),
      HsmMissingKeyIds: idsOf(missingFrom(inHsms) ?? []),
    },
  };
}

const idsOf = (keys: readonly StoreKey[]): readonly string[] => keys.map(({ id }) => id);

/**
 * Returns the best backups that have or may have any of the `wanted` keys, and those that have lost their
 * file.
 */
async function findAlternatives(
  cluster: ClusterRecord,
  backups: readonly HsmBackup[],
  { needed, wanted }: { readonly needed: NeededKeys; readonly wanted: readonly StoreKey[] },
  parts: CloudHsm,
): Promise<Pick<model.BackupReport, 'Alternatives' | 'BackupsWithoutFile'>> {
  const candidates: string[] = [];
  async function* withWantedKeys() {
    for await (const backup of rankBackups(backups, needed, parts)) {
      if (!mayHaveAny(wanted, backup.list)) continue;
      candidates.push(backup.id);
      yield backup;
    }
  }
  const Alternatives: model.HsmBackupSummary[] = [];
  for await (const backup of locateBackups(cluster, withWantedKeys(), parts))
    if (Alternatives.push(summaryOf(backup)) === MAX_ALTERNATIVES) break;
  const withoutFile = candidates.filter((id) => Alternatives.every(({ BackupId }) => BackupId !== id));
  return { Alternatives, BackupsWithoutFile: withoutFile.slice(0, MAX_ALTERNATIVES) };
}

const summaryOf = ({ id, created, missing, place }: LocatedBackup): model.HsmBackupSummary => ({
  BackupId: id,
  Created: created,
  Target: place.kind === 'image' ? (place.image.remote?.target ?? 'server') : place.kind,
  ...(missing && { MissingKeys: missing.length }),
});

async function describeBackup(
  cluster: ClusterRecord,
  backup: LocatedBackup,
  parts: CloudHsm,
): Promise<model.HsmImage> {
  const { place } = backup;
  const summary = summaryOf(backup);
  if (place.kind === 'image') return { ...summary, ...(await readImage(cluster, place.image, 0, parts)) };
  if (place.kind === 'unreachable') return { ...summary, Part: Buffer.alloc(0) };
  // A host is not trusted to send only the header.
  return { ...summary, Part: headerOf(Buffer.from(place.header)), AvailabilityZone: place.zone };
}

async function readFurtherPage(cluster: ClusterRecord, offset: number, parts: CloudHsm) {
  const image = parts.images.newestOf(cluster.id);
  const empty = { KeyIds: [], NewerKeyIds: [], HsmMissingKeyIds: [] };
  if (image === undefined) return empty;
  const summary = {
    BackupId: image.backupId,
    Created: image.created,
    Target: image.remote?.target ?? 'server',
  };
  return { ...empty, Image: { ...summary, ...(await readImage(cluster, image, offset, parts)) } };
}

async function readImage(
  { account }: ClusterRecord,
  image: StoredImage,
  offset: number,
  { images }: CloudHsm,
) {
  const { target = 'server', recipient } = image.remote ?? {};
  const isWhole = target === 'recovery-key';
  const part = await images.read(account, image, isWhole ? offset : 0, PAGE);
  if (part === undefined) throw unreadableImage(image);
  return {
    Part: target === 'server' ? headerOf(part) : part,
    ...(recipient && { Recipient: recipient }),
    ...(isWhole && offset + PAGE < image.content.size && { NextOffset: offset + PAGE }),
  };
}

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
