/** The checks of `lockholm doctor` that the server is running, would start again, and is monitored. */

import { existsSync } from 'node:fs';
import { BlockList, isIP } from 'node:net';
import { dirname, join } from 'node:path';
import { DiskGauge, measureFolders } from '@lockholm/base/files/disk-gauge';
import { isLoopback } from '@lockholm/base/net/loopback';
import { processUser } from '@lockholm/base/processes/process-user';
import { describeLowDisks, lowDiskIds } from '@lockholm/operator/monitoring/disks';
import { hostAndPort } from '@lockholm/server/startup/endpoint';
import { writtenFolders } from '@lockholm/settings/written-folders';
import { CHECKS, filesBeside } from '../../installation/layout.ts';
import { enableChecksLine } from '../../setup/routine-checks.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Check, fault, NEEDS_SERVER, note, PASSED, passUnless, problem, skipped } from '../check.ts';
import type { DoctorContext } from '../examine.ts';

/** Returns the properties of a systemd unit. The result is empty without systemd. */
export function showUnit(
  { query, manager }: DoctorContext,
  unit = 'lockholm',
): Readonly<Record<string, string | undefined>> {
  const text = query(
    'systemctl',
    ...manager,
    'show',
    unit,
    '--property=UnitFileState,MainPID,ActiveState,MemorySwapMax',
  );
  return Object.fromEntries(text?.split('\n').map((line) => line.split('=')) ?? []);
}

export const systemctl = ({ manager }: DoctorContext, words: string): string =>
  ['systemctl', ...manager, words].join(' ');

/**
 * Returns the command line that starts the systemd service. If no service is installed, the line runs
 * `lockholm` with `words`.
 */
export const startLine = (doctorContext: DoctorContext, ...words: readonly string[]): string =>
  showUnit(doctorContext).UnitFileState
    ? systemctl(doctorContext, 'start lockholm')
    : doctorContext.command(...words);

/** The problems of the server that `disks`, `drill` and `allow-lists` report, also while it is stopped. */
const CHECKED_SEPARATELY = ['DiskLow', 'DrillFailed', 'ExternalKeyStoreBlocked'];

const server: Check = (doctorContext) => {
  const { status, outage, command } = doctorContext;
  if (status !== undefined)
    return passUnless(
      ...status.Problems.filter(({ Kind }) => !CHECKED_SEPARATELY.includes(Kind)).map(
        ({ Kind, Detail, Advice, Level }) =>
          (Level === 'unready' ? fault : problem)(`${Kind} (${Detail}). ${Advice}`, command('status'), Kind),
      ),
      ...(status.Notices ?? []).map(({ Kind, Detail }) => note(`${Kind} (${Detail}).`, command('status'))),
    );
  if (outage?.isRunning) return fault(outage.reason, command('status'));
  return fault(outage?.reason ?? 'No server runs.', startLine(doctorContext, 'serve'));
};

const settings: Check = (doctorContext) => {
  const {
    startProblems,
    settings: { seal, keyHost, backup },
    status,
    command,
    file,
    set,
  } = doctorContext;
  const atStart = startProblems.map((text) => fault(text, command('serve', '--check')));
  // The running server uses a seal that the settings do not name, so a restart would fail. The suggested
  // command omits the path that the API process reports, because that process may be compromised.
  if (keyHost === null && status !== undefined && status.Seal.Path !== seal && !existsSync(seal))
    return [
      fault(
        'The running server has a seal that the settings do not name, perhaps from serve --seal. Give its path:',
        file === undefined ? `LOCKHOLM_SEAL=/PATH/OF/SEAL ${command('doctor')}` : set('seal=/PATH/OF/SEAL'),
      ),
      ...atStart,
    ];
  const hasSameSeal =
    keyHost === null
      ? status?.Seal.Path === seal
      : status?.SealState.KeyHost?.Address === hostAndPort(keyHost);
  return passUnless(
    ...atStart,
    status !== undefined &&
      (!hasSameSeal || (status.Backup.Repository ?? null) !== backup) &&
      fault(
        'The running server has another seal or backup than the settings. Restart it.',
        systemctl(doctorContext, 'restart lockholm'),
      ),
  );
};

const service: Check = (doctorContext) => {
  const { status, file, manager, query } = doctorContext;
  const { UnitFileState, MainPID } = showUnit(doctorContext);
  const isOfUser = manager.length > 0;
  const unit = isOfUser && file ? quoteForShell(join(dirname(file), 'lockholm.service')) : 'lockholm';
  const enable = systemctl(doctorContext, `enable --now ${unit}`);
  if (MainPID === undefined)
    return skipped(
      'systemd does not answer. Have your service manager start lockholm serve with the machine. With systemd:',
      enable,
    );
  if (status !== undefined && MainPID !== String(status.ProcessId))
    return problem('The running server is not the service.', `kill ${status.ProcessId} && ${enable}`);
  if (UnitFileState !== 'enabled')
    return problem('The service does not start with the machine.', enable, 'disabled');
  return passUnless(
    isOfUser &&
      query('loginctl', 'show-user', processUser(), '--property=Linger', '--value') !== 'yes' &&
      problem('The service stops when you log out.', 'loginctl enable-linger', 'logout'),
  );
};

/**
 * Checks the timer of the weekly checks. The weekly checks run `doctor` too, but their service is not in the
 * failed state while it runs. So a failed run does not make the next run fail.
 */
const timer: Check = (doctorContext) => {
  const { file, manager, status } = doctorContext;
  const { ActiveState } = showUnit(doctorContext, `${CHECKS}.timer`);
  if (ActiveState === undefined) return skipped('systemd does not answer.');
  if (file === undefined) return skipped('The server has no configuration file from lockholm init.');
  // The timer starts with the server, so it cannot be checked while the server is stopped.
  if (status === undefined) return NEEDS_SERVER;
  const layout = filesBeside(file);
  if (!existsSync(layout.checkTimer))
    return note(
      'No timer verifies the audit log and runs doctor every week.',
      `${doctorContext.command('audit', 'verify')} && ${doctorContext.command('doctor')}  # from cron`,
    );
  if (ActiveState !== 'active') return problem('The weekly checks do not run.', enableChecksLine(layout));
  return passUnless(
    showUnit(doctorContext, `${CHECKS}.service`).ActiveState === 'failed' &&
      problem(
        `The last weekly check failed. Fix what ${['journalctl', ...manager].join(' ')} --unit ${CHECKS} shows, and repeat it:`,
        systemctl(doctorContext, `start ${CHECKS}`),
        'failed',
      ),
  );
};

const clock: Check = ({ query }) => {
  const answer = query('timedatectl', 'show', '--property=NTPSynchronized', '--value');
  if (answer === undefined) return skipped('timedatectl does not report whether the clock is synchronised.');
  return passUnless(
    answer !== 'yes' &&
      problem(
        'The clock is not synchronised. Signatures, locks and deletions depend on it.',
        'timedatectl set-ntp true',
      ),
  );
};

/** The private address ranges of RFC 1918, RFC 6598 and RFC 4193. */
const privateNetworks = new BlockList();
privateNetworks.addSubnet('10.0.0.0', 8);
privateNetworks.addSubnet('172.16.0.0', 12);
privateNetworks.addSubnet('192.168.0.0', 16);
privateNetworks.addSubnet('100.64.0.0', 10);
privateNetworks.addSubnet('fc00::', 7, 'ipv6');

const isPrivate = (host: string): boolean =>
  isLoopback(host) || privateNetworks.check(host, isIP(host) === 6 ? 'ipv6' : 'ipv4');

/** How long ago a scrape of the metrics may be, to count as a sign that Prometheus watches the server. */
const RECENT_SCRAPE_MS = 15 * 60_000;

const monitoring: Check = ({ settings: { adminListen, heartbeatUrlFile }, status, set, command }) => {
  const fix = set('admin-listen=127.0.0.1:9466');
  // Prefer the running server's status, because its settings may have been given on the command line.
  const hasMetrics = status === undefined ? adminListen !== null : status.AdminEndpoint !== undefined;
  const hasHeartbeat = status === undefined ? heartbeatUrlFile !== null : status.Heartbeat !== undefined;
  if (!hasMetrics && !hasHeartbeat)
    return problem('The server has no heartbeat and serves no metrics, so no alert can fire.', fix);
  const open = [adminListen?.host, status?.Access?.AdminHost].find((host) => host && !isPrivate(host));
  const undelivered = status?.Heartbeat?.Problem;
  const isScraped = status?.LastScrape && Date.now() - Date.parse(status.LastScrape) < RECENT_SCRAPE_MS;
  return passUnless(
    open !== undefined &&
      problem(`Metrics have no authentication, and ${open} is not a private address.`, fix, 'public'),
    undelivered !== undefined &&
      problem(
        `The last heartbeat was not delivered: ${undelivered}. Fix that as docs/operations/heartbeat.md describes, and check again after a minute:`,
        command('doctor'),
        'heartbeat',
      ),
    status !== undefined &&
      !hasHeartbeat &&
      !isScraped &&
      note(
        'Nobody is notified of trouble: the server has no heartbeat, and its metrics were not scraped recently. See docs/operations/heartbeat.md.',
        set('heartbeat-url-file=FILE'),
      ),
  );
};

/** Checks for low disk space. A running server also reports the disks of its database and its hosts. */
const disks: Check = async ({ settings, kind, status }) => {
  const folders = kind === undefined ? writtenFolders(settings) : [{ id: 'data', folder: settings.data }];
  const gauge = new DiskGauge(() => measureFolders(folders));
  const reported = status?.Problems.find(({ Kind }) => Kind === 'DiskLow');
  const measured = reported ? [] : await gauge.refresh(10_000);
  const low = reported?.Detail ?? describeLowDisks(measured);
  if (low === undefined)
    return gauge.disks.some(({ id }) => id === 'data' || id === 'database')
      ? PASSED
      : skipped('The disk of the data folder could not be measured.');
  const lowIds = reported ? (status?.LowDisks ?? []) : lowDiskIds(measured);
  const paths = folders.filter(({ id }) => lowIds.includes(id)).map(({ folder }) => folder);
  return problem(
    `Disk space is low: ${low}. Enlarge the disk, or free space: docs/reference/alerts.md#lockholmdisklow`,
    ['df', '-h', ...paths].map(quoteForShell).join(' '),
    lowIds.join('+') || undefined,
  );
};

export const operationChecks = { server, settings, service, timer, clock, monitoring, disks };
