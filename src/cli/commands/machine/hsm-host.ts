/**
 * Runs an HSM host: a separate machine that runs HSMs for a server. With a profile, the host also registers
 * itself in that tenant's account. See docs/deployment/hosts.md.
 */
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { parseDocument } from 'yaml';
import type { BackupTarget } from '../../../keys/hsm-host/backup-target.ts';
import type { Settings } from '../../../server/settings/settings.ts';
import type { HostFolder, ServedHsms } from '../../../server/supervisor/served-hsms.ts';
import { type Flags, givenFlags } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';
import { providerIn } from '../custody/declare-tenant.ts';
import { addSettingFlags, howToEnroll, type ServeFlag } from '../serve.ts';
import { addAtStart, defaultListen, openAccount } from './tenant/add.ts';
import { backupTargetText, chooseBackupTarget } from './tenant/backup-target.ts';
import {
  type AddOptions,
  addRecoveryOptions,
  addRegistrationOptions,
  type RecoveryOptions,
} from './tenant/options.ts';

/**
 * The server functions that this command needs, which main.ts supplies. Errors of `start` are shown to the
 * user.
 */
export interface HsmHostParts {
  readonly flags: readonly ServeFlag[];
  /** Reads the data folder that the flags name, and changes nothing. */
  inspect(flags: Flags): Promise<HostFolder>;
  start(flags: Flags, backupTarget: BackupTarget): Promise<ServedHsms>;
}

type Options = AddOptions & RecoveryOptions;

/** The settings that the command takes as flags. */
const KEYS = ['data', 'seal', 'listen', 'devices'];

/** Registers `hsm host`, which the systemd units of earlier releases still run. */
export function registerHsmHost(program: Command, parts: HsmHostParts): void {
  const command = program
    .command('host', { hidden: true })
    .description(
      'Run HSMs for a server on another machine. To install this as a service, use lockholm init --as.',
    );
  addSettingFlags(
    command,
    parts.flags.filter(({ key }) => KEYS.includes(key)),
  );
  addRecoveryOptions(addRegistrationOptions(command)).action(async (options, self) => {
    const { profile, address, zones, listen } = options;
    const provider = providerIn(options);
    if (profile === undefined && (address ?? zones ?? provider) !== undefined)
      throw new Failure('--address, --zones and --provider need --profile.', EXIT_USAGE);
    const hasListen = (listen ?? process.env.LOCKHOLM_LISTEN ?? process.env.LOCKHOLM_CONFIG) !== undefined;
    await run(parts, givenFlags(self), options, { hasListen, isService: false });
  });
}

/** Runs `lockholm serve` on an HSM host until it stops. `flags.config` is its configuration file, if any. */
export async function runHsmHost(
  parts: HsmHostParts,
  flags: Flags,
  { profile, zones, address }: Settings['servers'],
): Promise<void> {
  const { config, listen = process.env.LOCKHOLM_LISTEN } = flags;
  const hasListen =
    listen !== undefined ||
    (config !== undefined && parseDocument(readFileSync(config, 'utf8')).has('listen'));
  const { data } = await parts.inspect(flags);
  const options = profile
    ? { data, profile, ...(zones?.length && { zones: zones.join() }), ...(address && { address }) }
    : { data };
  await run(parts, flags, options, { hasListen, isService: true });
}

async function run(
  { inspect, start }: HsmHostParts,
  flags: Flags,
  options: Options,
  { hasListen, isService }: { readonly hasListen: boolean; readonly isService: boolean },
): Promise<void> {
  const api = options.profile === undefined ? undefined : await openAccount(options);
  const given = api === undefined || hasListen ? flags : { ...flags, listen: await defaultListen(api) };
  const folder = await inspect(given);
  const replacement = await planReplacement(options, folder);
  const target = await chooseBackupTarget(options, folder, replacement?.recoveryKeyFile);
  const served = await start(given, target);
  const { version, address, data, sealBesideData, stopped } = served;
  // `hasHadHsms` keeps the host registered after a failure. Set it for a service even without HSMs, because
  // removing the host would lose its declared hosting provider.
  const host = { ...served, hasHadHsms: served.hasHadHsms || isService };
  const use =
    api === undefined
      ? `${howToEnroll(data)}\nA server can create and remove HSMs here, but cannot open them.`
      : await addAtStart(api, host, options, replacement);
  print(
    `Lockholm ${version} keeps HSMs at ${address} (data: ${data}).\n\n${use}` +
      `\n\n${backupTargetText(target)}` +
      (sealBesideData
        ? '\n\nThe seal is stored beside the HSMs, and unlocks those in automatic unlock (unattended) mode. Keep it elsewhere with --seal.'
        : ''),
  );
  const { exitCode, refusal } = await stopped;
  if (refusal !== undefined) throw new Failure(refusal);
  process.exitCode = exitCode;
}

async function planReplacement(options: Options, folder: HostFolder) {
  const { restore, from, profile } = options;
  if (restore === undefined && from === undefined) return undefined;
  if (restore === undefined || profile === undefined)
    throw new Failure('--from needs --restore, and that needs --profile.', EXIT_USAGE);
  const { planMachineRestore } = await import('./tenant/restore.ts');
  return planMachineRestore({ ...options, restore }, folder);
}
