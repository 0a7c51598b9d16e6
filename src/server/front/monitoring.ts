/** Connects the monitor with the subsystems of this front. */

import { journalPath, objectsPath } from '../../base/files/data-files.ts';
import type { FreeSpace } from '../../base/files/disk-space.ts';
import { DiskSpaceMonitor, freeSpace, keepStartReserve } from '../../base/files/disk-space.ts';
import { repeat } from '../../base/scheduling/repeat.ts';
import { operatorSubsystem } from '../operator/index.ts';
import { FailedAuthentication } from '../operator/monitoring/failed-authentication.ts';
import { Monitor } from '../operator/monitoring/monitor.ts';
import type { WatchedServer } from '../operator/problems.ts';
import type { ServingFront } from './services.ts';

interface Monitored extends ServingFront, Pick<WatchedServer, 'trust' | 'isStarting'> {}

/** Starts watching for problems. It runs with or without `--admin-listen`. */
export function startMonitoring(front: Monitored) {
  const { settings, log, closing } = front;
  // The folders may be on different disks. Failed journal writes reveal only one of them.
  const disks = new DiskSpaceMonitor([
    { folder: settings.data, name: 'database' },
    {
      folder: journalPath(settings.data),
      name: 'audit log',
      refused: () => front.sqlite !== undefined && front.audit.journal.failure?.code === 'full',
    },
  ]);
  closing.defer(() => disks.stop());
  if (settings.store === null && !settings.dev) closing.defer(maintainStartReserve(front));
  const failures = new FailedAuthentication(front.events, log);
  front.pipeline.onUnauthenticated = (head, sourceIp, code) => failures.add(head, sourceIp, code);
  closing.defer(() => failures.flush());
  const watched = {
    ...front,
    disks,
    failures,
    measureDisks: () => measureDisks(front),
  } satisfies WatchedServer;
  const own = { definition: operatorSubsystem, started: watched };
  return { ...watched, monitor: new Monitor([...front.host.running, own, ...front.others], log) };
}

export type MonitoredFront = ReturnType<typeof startMonitoring>;

/** Measures the disk under each folder that exists. A node of several has only the database, if its size is declared. */
const measureDisks = ({
  settings: { data },
  databaseSpace,
}: ServingFront): readonly (FreeSpace & { readonly id: string })[] =>
  (databaseSpace === undefined
    ? Object.entries({ database: data, journal: journalPath(data), objects: objectsPath(data) }).map(
        ([id, folder]) => ({ id, ...freeSpace(folder) }),
      )
    : [{ id: 'database', ...databaseSpace.free }]
  ).filter(({ total }) => Number.isFinite(total));

/** A start may have used the reserve, so it is renewed once the disk has space again. Returns a function that ends this. */
function maintainStartReserve({ settings, log }: Monitored): () => void {
  function keep(): void {
    try {
      keepStartReserve(settings.data);
    } catch (error) {
      log.warn('no space was reserved for a start on a full disk', { error });
    }
  }
  keep();
  return repeat(60_000, keep);
}
