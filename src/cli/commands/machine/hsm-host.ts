/**
 * Runs an HSM host: a separate machine that runs HSMs for a server. A tenant's host also reports its
 * address to that server. See docs/deployment/hosts.md.
 */
import type { BackupTarget } from '@lockholm/keys/hsm-host/backup-target';
import type { HostFolder, ServedHsms } from '@lockholm/server/supervisor/served-hsms';
import type { Settings } from '@lockholm/settings/settings';
import { peekSettings } from '@lockholm/settings/sources';
import { startHostHeartbeat } from '../../enrollment/host-heartbeat.ts';
import type { AddOptions } from '../../enrollment/tenant-host.ts';
import { addAtStart, defaultListen, openHostServer } from '../../enrollment/tenant-host.ts';
import type { Flags } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';
import { howToEnroll } from '../serve.ts';
import { backupTargetText, chooseBackupTarget } from './tenant/backup-target.ts';

/**
 * The server functions that this command needs, which main.ts supplies. Errors of `start` are shown to the
 * user.
 */
export interface HsmHostParts {
  /** Reads the data folder that the flags name, and changes nothing. */
  inspect(flags: Flags): Promise<HostFolder>;
  start(flags: Flags, backupTarget: BackupTarget): Promise<ServedHsms>;
}

/** Runs `lockholm serve` on an HSM host until it stops. `flags.config` is its configuration file, if any. */
export async function runHsmHost(
  { inspect, start }: HsmHostParts,
  flags: Flags,
  settings: Settings,
): Promise<void> {
  const { profile, zones, address } = settings.servers;
  const { config, listen = process.env.LOCKHOLM_LISTEN } = flags;
  const hasListen = listen !== undefined || (config !== undefined && 'listen' in peekSettings(config));
  const folder = await inspect(flags);
  const { data } = folder;
  const options: AddOptions = profile
    ? { data, profile, ...(zones?.length && { zones: zones.join() }), ...(address && { address }) }
    : { data };
  const server = profile ? await openHostServer(options) : undefined;
  const given =
    server === undefined || hasListen ? flags : { ...flags, listen: await defaultListen(server.api) };
  const target = await chooseBackupTarget(options, folder);
  const host = await start(given, target);
  const use =
    server === undefined
      ? `${howToEnroll(data)}\nA server can create and remove HSMs here, but cannot open them.`
      : await addAtStart(server, host, options);
  print(
    `Lockholm ${host.version} keeps HSMs at ${host.address} (data: ${data}).\n\n${use}` +
      `\n\n${backupTargetText(target)}` +
      (host.sealBesideData
        ? '\n\nThe seal is stored beside the HSMs, and unlocks those in automatic unlock mode. Keep it elsewhere with --seal.'
        : ''),
  );
  const stopHeartbeat = startHostHeartbeat(settings);
  const { exitCode, refusal } = await host.stopped;
  stopHeartbeat();
  if (refusal !== undefined) throw new Failure(refusal);
  process.exitCode = exitCode;
}
