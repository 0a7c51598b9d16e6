/**
 * `lockholm init --as tenant-hsm-host`: sets up an HSM host for a tenant. See docs/deployment/hosts.md.
 *
 * The host first runs without a configuration file. The file is written only after the server has connected,
 * so the command can be repeated if the address was wrong.
 *
 * A restore is the last step, and goes into the running service. Restarting the service afterwards would lock
 * the HSMs again, and lose the requests that are waiting for the approval of the HSMs' administrators.
 */

import { join } from 'node:path';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { assertDefined } from '@lockholm/base/ids';
import { readPresharedKey } from '@lockholm/keys/hosts/preshared-key';
import { writeBackupTarget } from '@lockholm/keys/hsm-host/backup-target';
import { hostAndPort } from '@lockholm/server/startup/endpoint';
import { inspectHostFolder } from '@lockholm/server/supervisor/serve-hsms';
import { listenAddress } from '@lockholm/settings/parsers';
import { providerIn } from '../../declarations/provider.ts';
import type { AddOptions } from '../../enrollment/tenant-host.ts';
import {
  awaitServer,
  custodyNotes,
  defaultListen,
  NotConnected,
  nextCommands,
  openAccount,
  type Registered,
  registerMachine,
} from '../../enrollment/tenant-host.ts';
import { RECOVERY_KEY_FILE } from '../../hsm-client/recovery-key.ts';
import { DeclarationsFile } from '../../installation/declarations-file.ts';
import { loadSettingsFile, setMachines } from '../../installation/machine-settings.ts';
import { whileRunning } from '../../setup/child-commands.ts';
import type { SetUp } from '../../setup/host/plan.ts';
import { type HostPlan, keyFileOf } from '../../setup/host/plan.ts';
import { findRecoveryFolderFault } from '../../setup/recovery-disk.ts';
import { prepareRecoveryFolder, type Step, writeSettings } from '../../setup/steps.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, quoteForShell } from '../../terminal/output.ts';
import { backupTargetText, chooseBackupTarget } from '../machine/tenant/backup-target.ts';
import { planMachineRestore } from '../machine/tenant/restore.ts';
import type { MachineOptions } from './host-options.ts';

/**
 * Returns the setup of a tenant's HSM host. It loads the tenant's AWS profile and, for a restore, checks the
 * backups. It changes nothing, and rejects with Failure.
 */
export async function prepareTenantHost(plan: HostPlan, given: MachineOptions): Promise<SetUp> {
  const { settings, answers, layout, recovery } = plan;
  const { data, seal } = settings;
  const options = { ...given, ...addOptionsOf(plan) };
  const { restore, recoveryKey, backupFolder, dryRun } = options;
  if (restore === undefined && (options.from ?? options.user) !== undefined)
    throw new Failure('--from and --user need --restore.', EXIT_USAGE);
  // Refuse a wrong provider before anything is changed.
  providerIn(options);
  const api = await openAccount(options);
  const listen = answers.listen === undefined ? listenAddress(await defaultListen(api)) : settings.listen;
  const address = hostAndPort(listen);
  const replacement =
    restore === undefined || dryRun
      ? undefined
      : await planMachineRestore({ ...options, restore }, await inspectHostFolder(data));

  const chooseBackups = async (): Promise<void> => {
    const newKey = replacement?.recoveryKeyFile ?? join(recovery, RECOVERY_KEY_FILE);
    const target = await chooseBackupTarget(options, await inspectHostFolder(data), newKey);
    await writeBackupTarget(data, target);
    print(`  ${backupTargetText(target)}`);
  };
  let registered: Registered | undefined;
  const register = async (): Promise<Registered> => {
    const hostId = assertDefined((await inspectHostFolder(data)).hostId, 'host id');
    const host = { address, hostId, key: await readPresharedKey(keyFileOf(plan)) };
    registered ??= await registerMachine(api, host, options, replacement);
    return registered;
  };
  const connect = async (): Promise<void> => {
    const own = await register();
    const { hasHadHsms } = await inspectHostFolder(data);
    await awaitServer(own).catch(async (error: unknown) => {
      // Removing a host that has had HSMs would lose its declared hosting provider.
      if (error instanceof NotConnected && !hasHadHsms)
        await api.call(model, 'RemoveHsmMachine', { MachineId: own.MachineId });
      throw error;
    });
  };
  const words = ['serve', '--as', 'hsm-host', '--data', data, '--seal', seal, '--listen', address];
  if (answers.devices !== undefined) words.push('--devices', answers.devices);
  const startOnce = async (): Promise<void> => {
    await prepareRecoveryFolder(plan);
    await whileRunning(plan, words, async () => {
      await chooseBackups();
      await connect();
    });
  };
  const backups: Step = ['backups', recoveryKey ?? backupFolder ?? '', chooseBackups];
  const renew = async (): Promise<void> => {
    await register();
    await saveProfileName(plan);
  };
  const account: Step = ['credential', `a new one from ${api.endpoint.origin}`, renew];
  return {
    listen,
    beforeService: [
      ['data', data, startOnce],
      ['settings', layout.settings, () => writeSettings(plan)],
    ],
    changes: [...((recoveryKey ?? backupFolder) ? [backups] : []), account],
    async afterStart(isRunning) {
      if (!isRunning && replacement !== undefined)
        return ['# Then repeat this command, which restores the HSMs into the running service.'];
      const own = await register();
      const machine = isRunning ? await awaitServer(own) : assertDefined(await own.describe(), 'machine');
      for (const text of [await replacement?.restore(), ...custodyNotes(machine, options)])
        if (text) print(`\n${text}`);
      if (replacement !== undefined) return [];
      const fault = findRecoveryFolderFault({ file: layout.settings, settings, recoveryFolder: recovery });
      return nextCommands(machine, options, fault === undefined ? [] : ['--secrets', 'REMOVABLE-DISK']);
    },
    notes: [
      `Keep two copies of ${quoteForShell(recovery)} away from this machine, and renew them after each new key store.`,
      `The service does not use the profile ${answers.profile}. When you have finished, run lockholm logout, or remove its access key from this machine.`,
    ],
  };
}

/** Writes the profile of this run to the configuration file, from which suggested commands take it. */
async function saveProfileName({ layout, settings }: HostPlan): Promise<void> {
  if (loadSettingsFile(layout.settings).servers.profile === settings.servers.profile) return;
  const file = await DeclarationsFile.open(layout.settings);
  setMachines(file, settings);
  await file.write();
}

function addOptionsOf({ settings: { data }, answers }: HostPlan): AddOptions {
  const { profile, zones, address, provider, 'provider-jurisdiction': providerJurisdiction } = answers;
  return {
    data,
    ...(profile && { profile }),
    ...(zones && { zones }),
    ...(address && { address }),
    ...(provider && { provider }),
    ...(providerJurisdiction && { providerJurisdiction }),
  };
}
