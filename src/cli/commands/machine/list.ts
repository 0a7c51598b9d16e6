/**
 * `lockholm machine list`: lists the server's hosts for an operator, or an account's HSM hosts for a tenant.
 */

import * as model from '@lockholm/base/aws/shapes/lockholm';
import { addressText } from '@lockholm/base/net/address';
import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import type { ListedMachine } from '@lockholm/operator/machines/list-machines';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addTaskOptions, type TaskOptions } from '../../client/task.ts';
import { print, printFacts, printJson } from '../../terminal/output.ts';
import { isTenant, readRegister } from './select.ts';

export function registerList(machine: Command): void {
  addTaskOptions(
    machine.command('list').description('List the hosts, with their state and enrollment time'),
  ).action(async (options) => ((await isTenant(options)) ? listOwn(options) : listAll(options)));
}

async function listAll({ data, json }: TaskOptions): Promise<void> {
  const Machines = await readRegister(data);
  if (json) return printJson({ Machines });
  if (Machines.length === 0)
    return print('The server has no other machine. To add one, run there: lockholm init --as KIND');
  printFacts(Machines.map((machine) => [machine.MachineId, ...linesOf(machine)]));
}

function linesOf({ Kind, Owner, Names, State, Problem, Admitted, Ended }: ListedMachine): readonly string[] {
  const [name = 'an unknown address', ...former] = Names.toReversed();
  return [
    `${Kind}${Owner === 'operator' ? '' : ` of account ${Owner}`} at ${name}`,
    ...(former.length === 0 ? [] : [`earlier at ${former.join(', ')}`]),
    `${State.replace('-', ' ')}${Ended ? ` at ${Ended}` : ''}${Problem ? `: ${Problem}` : ''}`,
    ...(Admitted === undefined ? [] : [`enrolled at ${Admitted}`]),
  ];
}

const stateOf = ({ Connected, MarkedLost }: model.HsmMachine): ListedMachine['State'] =>
  Connected ? 'connected' : MarkedLost === undefined ? 'not-connected' : 'marked-lost';

async function listOwn(options: TaskOptions): Promise<void> {
  const listed = await (await ApiClient.open(options)).call(model, 'ListHsmMachines', {});
  const Machines = listed.Machines.map((each) => ({
    Kind: 'tenant-hsm-host',
    State: stateOf(each),
    ...each,
  }));
  if (options.json) return printJson({ ...listed, Machines });
  if (Machines.length === 0)
    return print(
      'The account has no machine. To add one, run there: lockholm init --as tenant-hsm-host --profile NAME',
    );
  printFacts(
    Machines.map(({ MachineId, Address, Port, Zones, State, Problem, AddedBy, Added, Provider }) => [
      MachineId,
      `${addressText({ host: Address, port: Port })}, for ${Zones.join(', ') || 'any zone'}`,
      (State === 'not-connected' && Problem) || State.replace('-', ' '),
      `added by ${AddedBy} at ${new Date(Added).toISOString()}`,
      Provider === OWN_PREMISES
        ? 'on your own premises'
        : `hosted by ${Provider ?? 'an unknown company, until you declare it'}`,
    ]),
  );
}
