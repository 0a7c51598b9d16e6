/**
 * Records that a volume must be detached when the volume's own row is damaged.
 *
 * Restoring the server, or marking the volume host as lost, detaches all volumes. A damaged row cannot record
 * that, and its repair would bring the attachment back. So a separate row marks the volume. A marked volume
 * is not served to clients, and `Attachments.settle` detaches it as soon as its row is readable.
 */

import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import { rowId } from '../resources.ts';
import { type ResourceRef, scheduleFor } from './cleanup.ts';

const markId = (volume: ResourceRef): string => `detach/${rowId(volume, volume.id)}`;

export const findDetachMark = (rows: Rows, volume: ResourceRef) => rows.get(settingTable, markId(volume));

/** Returns the change that marks a volume whose row is damaged. */
export async function markForDetaching(rows: Rows, volume: ResourceRef, now: number): Promise<RowsChange> {
  if (await findDetachMark(rows, volume)) return {};
  return joinChanges(settingTable.insert(markId(volume), {}), scheduleFor('settle-volume', volume, now));
}
