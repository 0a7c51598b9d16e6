/** Describes the server's comparison of a cluster's backup with the KMS keys of its key store. */
import type { Hsm } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type * as model from '@lockholm/base/aws/shapes/lockholm';

export interface KeyComparison {
  /** The IDs of the key store's KMS keys, except those that are scheduled for deletion. */
  readonly keys: readonly string[];
  /** Whether `keys` may omit a key, because a row of the server's database is damaged. */
  readonly isPartial: boolean;
  /** The keys that the backup lacks, or undefined if that is not checked. */
  readonly missingKeys: readonly string[] | undefined;
}

export const comparisonIn = ({
  KeyIds,
  NewerKeyIds,
  Image,
  IsPartial,
}: model.BackupReport): KeyComparison => ({
  keys: KeyIds,
  isPartial: IsPartial === true,
  missingKeys: Image?.MissingKeys === undefined ? undefined : NewerKeyIds,
});

/** Whether one of these HSMs is known to have every KMS key. */
export const hasCompleteHsm = (hsms: readonly Hsm[], report: model.BackupReport | undefined): boolean =>
  hsms.some(({ HsmId = '' }) => report?.CompleteHsmIds?.includes(HsmId));

/** Names a backup in a message. */
export const sourceText = ({ BackupId, Created }: model.HsmBackupSummary): string =>
  `${BackupId} of ${new Date(Created).toISOString()}`;

/** The maximum number of key IDs in a message. */
export const NAMED_KEYS = 10;

export const namedKeys = (ids: readonly string[]): string =>
  ids.slice(0, NAMED_KEYS).join(', ') +
  (ids.length > NAMED_KEYS ? ` and ${ids.length - NAMED_KEYS} more` : '');

/**
 * Names the keys that are scheduled for deletion, after a space, or returns '' if there are none. `lacks`
 * begins the sentence.
 */
export const pendingText = (lacks: string, keys: readonly string[] = []): string =>
  keys.length === 0
    ? ''
    : ` ${lacks} these KMS keys, which are scheduled for deletion: ${namedKeys(keys)}. If you still need one, cancel its deletion first, and run this command again.`;

/** Describes a better backup that the server has passed over (`UnreadBackupId`). */
export const unreadText = (backupId: string): string =>
  `${backupId} may have further keys, but cannot be read now. Its file is missing or damaged, its machine is unreachable, or the server's backup is failing.`;

const DAMAGED_ROW =
  "the server's record of a key or a key store is damaged. The operator can find that record with: lockholm admin scrub";

/**
 * Describes which KMS keys a backup has. For a key in the hardware HSM `device`, the backup has only a
 * record, which the HSMs need in order to use the key.
 */
export function keysText({ keys, isPartial, missingKeys: missing }: KeyComparison, device?: string): string {
  const where =
    device === undefined
      ? ''
      : `The keys are only in the hardware HSM ${device}, as expected: back it up with its vendor’s tools. The HSMs also need a record of each key. `;
  if (isPartial && missing === undefined)
    return `${where}That backup is NOT CHECKED for KMS keys, because ${DAMAGED_ROW}`;
  if (keys.length === 0)
    return `${where}No KMS keys were compared with that backup, because no key store uses keys in this cluster.`;
  if (missing === undefined)
    return `${where}That backup has no list of its keys, so the KMS keys of the store (${keys.length}) are NOT CHECKED.`;
  if (missing.length === 0)
    return `${where}That backup has ${device ? 'the record of ' : ''}every KMS key of the store (${keys.length}).`;
  const lacking = `${missing.length} of ${keys.length} KMS keys: ${namedKeys(missing)}`;
  const further = isPartial ? ` It may lack further keys, because ${DAMAGED_ROW}` : '';
  return `${where}That backup LACKS ${device ? 'the records of ' : ''}${lacking}.${further}`;
}
