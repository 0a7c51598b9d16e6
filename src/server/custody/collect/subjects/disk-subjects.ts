/**
 * Looks up volumes and snapshots ("disks") for the custody report, and describes their state and the other
 * disks that share their content.
 */

import { factsOfKind } from '../../../../custody/facts.ts';
import { UNENCRYPTED } from '../../../../custody/names.ts';
import { namesOf } from '../../../../custody/party-names.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { type Disk, findDisk, holdersOf } from '../../../services/ec2/index.ts';
import { bucketTable } from '../../../services/s3/index.ts';
import { keyStateNow } from '../callers/key-use.ts';
import type { Collected } from '../collector.ts';
import { protectionOf } from '../shared/disks.ts';
import { type FoundSubject, SubjectError } from '../shared/found-subject.ts';
import { diskStates } from '../../evaluate/model/report.ts';

/**
 * Looks up a disk by its ID, its ARN or `ACCOUNT/REGION/ID`. Returns undefined if the name is not that of a
 * disk. Rejects with SubjectError if the disk does not exist.
 */
export async function findDiskSubject(rows: Rows, name: string): Promise<FoundSubject | undefined> {
  if (!/^(?:arn:aws:ec2:|(?:[0-9]{12}\/[a-z0-9-]{1,40}\/)?(?:vol|snap)-[0-9a-f]{17}$)/.test(name))
    return undefined;
  const disk = await findDisk(rows, name);
  if (disk === undefined) {
    // A bucket's name may look like the ID of a volume.
    if (!name.startsWith('arn:') && (await rows.get(bucketTable, name))) return undefined;
    throw new SubjectError(`there is no volume or snapshot ${name}`);
  }
  const { under, history } = await protectionOf(rows, disk, disk);
  return {
    kind: disk.kind,
    name: disk.arn,
    account: disk.account,
    aliases: [disk.id],
    subject: { object: disk.arn },
    keys: history ? [history] : [],
    materials: [under.material],
    under: [under],
    disk,
  };
}

export function diskState(
  { kind, attachment, sharedWith, dataKey }: Disk,
  { keys }: FoundSubject,
  { holdings }: Collected,
  now: number,
): string {
  if (kind === 'snapshot') return sharedWith.length > 0 ? diskStates.shared : 'private';
  if (attachment === undefined) return 'detached';
  return dataKey && keys.some((key) => keyStateNow(key, now, holdings) !== 'Enabled')
    ? diskStates.outlivesKey
    : 'attached';
}

/**
 * Returns paragraphs about the attached volumes of a key, or about a disk and the other disks that share its
 * content.
 */
export function diskNotes(
  { disk, materials = [] }: FoundSubject,
  { relatives, facts }: Collected,
): readonly string[] {
  const about = (is: (each: Disk) => unknown, text: (names: string) => string) => {
    const ids = relatives.filter(is).map(({ id }) => id);
    return ids.length > 0 ? [text(namesOf(ids))] : [];
  };
  const open = about(
    ({ attachment, dataKey }) => attachment && dataKey,
    (names) =>
      `The volume host has the data key of ${names} in memory. Disabling or deleting the KMS key, or disconnecting its key store, does not stop an attached volume: detach it.`,
  );
  if (disk === undefined) return open;
  const wasClear =
    !materials.includes(UNENCRYPTED) &&
    factsOfKind(facts.facts, 'object').some(({ material }) => material === UNENCRYPTED);
  const holders = holdersOf(disk.attachment);
  return [
    ...open,
    ...(holders.length > 0
      ? [
          `A connection key was given to ${namesOf(holders)}. It works until lockholm volume revoke ends it or the volume is detached, whatever the policies say.`,
        ]
      : []),
    ...about(
      ({ id, pool }) => id !== disk.id && pool === disk.pool,
      (names) =>
        `It shares ${disk.dataKey ? 'its data key and ' : ''}stored blocks with ${names}, so access to those counts too.`,
    ),
    ...about(
      ({ pool }) => pool !== disk.pool,
      (names) => `Its content was copied, and may still be in ${names}, so access to those counts too.`,
    ),
    ...(wasClear
      ? ['It was made from unencrypted content, which is still on the server or in a backup.']
      : []),
    ...(disk.sharedWith.length > 0
      ? [
          `It is shared with account ${namesOf(disk.sharedWith)}${disk.dataKey ? ', which also needs permission to use its KMS key' : ''}.`,
        ]
      : []),
  ];
}
