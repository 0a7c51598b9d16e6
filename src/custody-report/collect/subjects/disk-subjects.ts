/** Looks up volumes and snapshots ("disks") for the custody report. */

import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { findDisk } from '@lockholm/ebs';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { bucketTable } from '@lockholm/s3';
import { protectionOf } from '../shared/disks.ts';
import type { FoundSubject } from '../shared/found-subject.ts';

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
