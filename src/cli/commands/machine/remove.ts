/**
 * `lockholm machine remove`: removes a host that has no HSMs from the configuration file or from a tenant's
 * account. The files on the host are not deleted.
 */

import { resolve } from 'node:path';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { hostsIn } from '@lockholm/settings/machine-entries';
import { listenAddress } from '@lockholm/settings/parsers';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { addTaskOptions } from '../../client/task.ts';
import { DeclarationsFile } from '../../installation/declarations-file.ts';
import { loadSettingsFile, setMachines } from '../../installation/machine-settings.ts';
import { findSettingsFile } from '../../installation/settings-file.ts';
import { Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson } from '../../terminal/output.ts';
import { isTenant, MACHINE_ARGUMENT, readRegister, selectMachine, selectTenantMachine } from './select.ts';

const define = (machine: Command) =>
  addTaskOptions(
    machine
      .command('remove')
      .description('Remove a host that has no HSMs')
      .argument(...MACHINE_ARGUMENT),
  );

type Options = OptionsOf<typeof define>;

export function registerRemove(machine: Command): void {
  define(machine).action(async (name, options) =>
    (await isTenant(options, name)) ? removeOwn(name, options) : removeFromSettings(name, options),
  );
}

async function removeOwn(name: string, options: Options): Promise<void> {
  const api = await ApiClient.open(options);
  const { MachineId } = await selectTenantMachine(api, name);
  await api.call(model, 'RemoveHsmMachine', { MachineId });
  if (options.json) printJson({ MachineId });
  else
    print(
      `${MachineId} is removed, and its credential has ended. Its files stay. To stop its service, run there:\n` +
        '  systemctl --user disable --now lockholm',
    );
}

async function removeFromSettings(name: string, { data, config: flag, json }: Options): Promise<void> {
  const { Kind, MachineId, Names, Hsms = 0 } = await selectMachine(data, name, 'remove');
  if (Hsms > 0)
    throw new Failure(
      `The machine has HSMs (${Hsms}), which their tenants must delete first. If it is permanently lost: ${commandLine({ data }, 'machine', 'mark-lost', MachineId)}`,
    );
  // Refuse if a replacement now has the same name, because the configuration file identifies a host only by
  // its name.
  const heir = (await readRegister(data)).find(
    (each) =>
      each.Kind === Kind &&
      each.MachineId !== MachineId &&
      each.Names.at(-1) === Names.at(-1) &&
      (each.Connected || (each.Hsms ?? 0) > 0),
  );
  if (heir !== undefined)
    throw new Failure(`The machine ${heir.MachineId} has that name now, and is in use. Nothing was changed.`);
  const found = findSettingsFile(flag);
  if (found === undefined)
    throw new Failure(
      'Name the configuration file with --config, or remove the entry from the setting machines.',
    );
  const config = resolve(found);
  const entries = hostsIn(loadSettingsFile(config));
  const [entry, ...others] = entries.filter(
    ({ kind, address }) => kind === Kind && listenAddress(address).host === Names.at(-1),
  );
  if (entry === undefined) throw new Failure(`${config} does not name that machine.`);
  if (others.length > 0)
    throw new Failure(`${config} has several machines of that name. Remove the right entry by hand.`);
  const remaining = entries.filter((each) => each !== entry);
  const file = await DeclarationsFile.open(config);
  setMachines(file, loadSettingsFile(config, remaining));
  await file.write();
  if (json) printJson({ MachineId });
  else print(`${config} no longer names ${entry.address}. Restart the server, and then delete ${entry.key}.`);
}
