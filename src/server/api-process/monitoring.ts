/**
 * Starts the monitor, which detects health problems, and connects it to the disks, services and other
 * subsystems of this API process.
 */

import { journalPath } from '@lockholm/base/files/data-files';
import { DiskSpaceMonitor } from '@lockholm/base/files/disk-monitor';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { lockholmService } from '@lockholm/lockholm-api';
import { operatorSubsystem } from '@lockholm/operator';
import { diskGauges } from '@lockholm/operator/monitoring/disks';
import { FailedAuthentication } from '@lockholm/operator/monitoring/failed-authentication';
import { Monitor } from '@lockholm/operator/monitoring/monitor';
import { hasTenants, isOperatorAccount } from '@lockholm/operator/monitoring/own-accounts';
import type { WatchedServer } from '@lockholm/operator/problems';
import { readLastDrill } from '../drill-record.ts';
import { createHeartbeat } from './heartbeat.ts';
import type { MonitoredApiProcess, ServingApiProcess } from './stages.ts';

const MEASURE_MS = 10_000;

interface Monitored extends ServingApiProcess, Pick<WatchedServer, 'trust' | 'isStarting' | 'misreadInit'> {}

/** Starts watching for problems. It runs with or without `--admin-listen`. */
export function startMonitoring(apiProcess: Monitored): MonitoredApiProcess {
  const { settings, log, closing, databaseWatch } = apiProcess;
  // Watch both folders, because they may be on different disks. A failed write to the audit log reveals only
  // that its own disk is full.
  const disks = new DiskSpaceMonitor([
    { folder: settings.data, name: 'database' },
    {
      folder: journalPath(settings.data),
      name: 'audit log',
      refused: databaseWatch.isJournalDiskFull,
    },
  ]);
  closing.defer(() => disks.stop());
  apiProcess.membership.reserveStartSpace();
  const failures = new FailedAuthentication(apiProcess.events, log);
  apiProcess.pipeline.onUnauthenticated = (head, sourceIp, code) => failures.add(head, sourceIp, code);
  closing.defer(() => failures.flush());
  const gauges = diskGauges(apiProcess);
  const refreshDisks = async () => void (await Promise.all(gauges.map((gauge) => gauge.refresh())));
  // Measure the disks on a timer. The monitor's inspection also measures the disks, but fails before that
  // step if the database does not answer.
  closing.defer(repeat(MEASURE_MS, refreshDisks));
  const watched = {
    ...apiProcess,
    disks,
    failures,
    health: databaseWatch.health,
    measureDisks: () => [...databaseWatch.remoteDisks(), ...gauges.flatMap(({ disks }) => disks)],
    refreshDisks,
    async findLastDrill() {
      const last = await readLastDrill(settings.data);
      return last?.repository === settings.backup ? last : undefined;
    },
  } satisfies WatchedServer;
  const own = { definition: operatorSubsystem, started: watched };
  const { rows, live, host } = apiProcess;
  const isOwn = (account: string) => isOperatorAccount(rows, live.current.facts, account);
  const monitor = new Monitor([...host.running, own, ...apiProcess.others], log, isOwn);
  void host.use(lockholmService).then((service) =>
    service.monitor.connect({
      inspect: () => monitor.inspect(),
      isOperatorAccount: isOwn,
      hasTenants: () => hasTenants(rows, live.current.facts),
    }),
  );
  return { ...watched, monitor, heartbeat: createHeartbeat(apiProcess, monitor), scrapes: {} };
}
