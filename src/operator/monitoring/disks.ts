/** Watches every disk that the server or one of its hosts writes to. */

import { backupReserveOf } from '@lockholm/backup/inspect';
import { DiskGauge, type DiskSpace, measureFolders } from '@lockholm/base/files/disk-gauge';
import { isWithin } from '@lockholm/base/files/disks';
import type { HostClient } from '@lockholm/keys/hsm-host/client';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { listed } from '@lockholm/platform/service/problems';
import type { Settings } from '@lockholm/settings/settings';
import { writtenFolders } from '@lockholm/settings/written-folders';

const MIB = 1024 ** 2;
const LOW_BYTES = 50 * 1024 * MIB;

/**
 * Whether a disk is low on space. The backup's disk has a second threshold: the backup stops copying content
 * when only its reserved space is left, which on a small disk is more than a tenth.
 */
const isLow = ({ id, bytes, total }: DiskSpace): boolean =>
  bytes < Math.min(total / 10, LOW_BYTES) ||
  (id === 'backup' && bytes < Math.min(total / 2, 2 * backupReserveOf(total)));

/** Returns the ids of the disks that are low on space. */
export const lowDiskIds = (disks: readonly DiskSpace[]): readonly string[] =>
  disks.filter(isLow).map(({ id }) => id);

/** Names the disks that are low on space, with their free space. Returns undefined if there are none. */
export const describeLowDisks = (disks: readonly DiskSpace[]): string | undefined =>
  listed(disks.filter(isLow).map(({ id, bytes }) => `${id} has ${Math.floor(bytes / MIB)} MiB free`));

type Host = Pick<HostClient | VolumeClient, 'machine' | 'measureDisks'>;

interface WatchedDisks {
  readonly live: { readonly current: Settings };
  readonly hsmHost: { readonly remote: readonly (Host & Pick<HostClient, 'options'>)[] };
  readonly volumeHost: Host;
}

/**
 * Returns the gauges that measure a server's disks. Disks that can hang independently have gauges of their
 * own.
 */
export function diskGauges({ live, hsmHost, volumeHost }: WatchedDisks): readonly DiskGauge[] {
  const ofFolders = (isInData: boolean) =>
    new DiskGauge(async () => {
      const { current } = live;
      return measureFolders(
        writtenFolders(current).filter(({ folder }) => isWithin(folder, current.data) === isInData),
      );
    });
  const ofHost = (kind: string, host: Host) =>
    new DiskGauge(async () =>
      (await host.measureDisks()).map((disk) => ({ ...disk, id: `${kind}/${host.machine}/${disk.id}` })),
    );
  return [
    ofFolders(true),
    ofFolders(false),
    // Skip tenants' machines. The operator cannot enlarge a tenant's machine, and a tenant must not be able
    // to raise alerts at will.
    ...hsmHost.remote.filter(({ options }) => !options.added).map((host) => ofHost('hsm-host', host)),
    ...(volumeHost.machine === undefined ? [] : [ofHost('volume-host', volumeHost)]),
  ];
}
