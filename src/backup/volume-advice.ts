/** Describes lost volume data, for `lockholm status`, `lockholm admin scrub` and `lockholm recover`. */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import type { Settings } from '@lockholm/settings/settings';
import { isAtRisk, type LastCopies } from './last-copies/list.ts';
import { restoreCommand } from './restore/restore-command.ts';
import type { VolumeLoss } from './volumes/volume-check.ts';

interface AdviceParts {
  readonly settings: Pick<Settings, 'data' | 'backup'>;
  readonly volumeHost: Pick<VolumeClient, 'machine'>;
  readonly lastCopies: Pick<LastCopies, 'listLeftBehind' | 'describe'>;
}

const MAX_NAMED = 20;
const STATES: Record<VolumeLoss['kind'], string> = {
  missing: 'is missing or damaged',
  outdated: 'lacks writes that its backup has',
  damaged: 'has damage in a block that was written since its backup, and so is not backed up further',
};

function describeLoss({ disk, kind, saved }: VolumeLoss, left: ReadonlySet<string>): string {
  const state = STATES[kind];
  if (left.has(disk.id)) return `${disk.id} ${state} (its last copy is not in the current backup)`;
  const copy = saved === undefined ? 'no copy in the backup' : `backed up as of ${isoTime(saved)}`;
  return `${disk.id} ${state} (${copy})`;
}

/** Names the losses, and the command that brings their data back. Returns undefined if there are none. */
export async function describeLosses(
  losses: readonly VolumeLoss[],
  { settings, volumeHost, lastCopies }: AdviceParts,
): Promise<string | undefined> {
  if (losses.length === 0) return undefined;
  const leftBehind = (await lastCopies.listLeftBehind()).filter(
    (copy) => copy.kind === 'disk' && isAtRisk(copy),
  );
  const left = new Set(leftBehind.map(({ id }) => id));
  const more = losses.length > MAX_NAMED ? [`${losses.length - MAX_NAMED} more are in the server log`] : [];
  const named = [...losses.slice(0, MAX_NAMED).map((loss) => describeLoss(loss, left)), ...more].join('; ');
  // A restore of the current backup would lose these disks.
  if (left.size > 0) return `${named}. ${lastCopies.describe(leftBehind)}`;
  if (settings.backup === null)
    return `${named}. This server has no backup repository. To restore an on-demand backup: ${restoreCommand(settings)}`;
  if (losses.every(({ saved }) => saved === undefined)) return `${named}.`;
  return volumeHost.machine === undefined
    ? `${named}. To restore the data, stop the server, keep its data folder, and run: ${restoreCommand(settings)}`
    : `${named}. To restore all volumes onto a new host, stop the volume host, keep its data folder, and run: lockholm machine mark-lost volume-host`;
}
