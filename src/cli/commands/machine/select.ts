/**
 * Determines whether a `machine` command acts for the operator or a tenant, and finds the host that it names.
 */

import { existsSync } from 'node:fs';
import type { HsmMachine } from '@lockholm/base/aws/shapes/lockholm';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { TENANT_MACHINE_PREFIX } from '@lockholm/keys/hsm-host/tenant-machine-id';
import type { ListedMachine } from '@lockholm/operator/machines/list-machines';
import { findOperatorSocket } from '@lockholm/operator/socket';
import { machineKinds, type Unsupported } from '@lockholm/platform/machines/kinds';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import type { ApiClient } from '../../client/api-client.ts';
import { hasServerVariable, requireChosenFolder } from '../../client/api-profile.ts';
import { commandLine } from '../../client/command-line.ts';
import { callOperator, findKeyHostOutage } from '../../client/operator-client.ts';
import type { TaskOptions } from '../../client/task.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';

export const MACHINE_ARGUMENT = [
  '<machine>',
  'the host’s ID, name or kind, as shown by lockholm machine list',
] as const;

/**
 * Whether a command uses a tenant's API instead of the operator's socket. `name` is the command's argument.
 * AWS's environment variables select a tenant only if no server runs here, because an operator's shell may
 * have them too. Rejects like `requireChosenFolder`.
 */
export async function isTenant({ profile, endpointUrl, data }: TaskOptions, name = ''): Promise<boolean> {
  if ((profile ?? endpointUrl) !== undefined || name.startsWith(TENANT_MACHINE_PREFIX)) return true;
  if (hasServerVariable(process.env) && !existsSync((await findOperatorSocket(data)) ?? '')) return true;
  await requireChosenFolder(data);
  return false;
}

/** Returns the server's list of hosts. Prints a notice if database damage makes the list incomplete. */
export async function readRegister(data: string): Promise<readonly ListedMachine[]> {
  const { Machines, UnknownKinds } = await callOperator(data, 'ListMachines', {});
  if (UnknownKinds.length > 0)
    printNotice(
      `A row is damaged, so these kinds are not listed: ${UnknownKinds.join(', ')}. Run: ${commandLine({ data }, 'admin', 'scrub')}`,
    );
  return Machines;
}

/** An operation that only some kinds of host support. */
type Ability = 'markLost' | 'remove';

/**
 * Returns the operator's host that `name` identifies. Rejects with Failure, and the reason from
 * `machineKinds`, if that kind of host does not support `ability`.
 */
export async function selectMachine(data: string, name: string, ability: Ability): Promise<ListedMachine> {
  const kind = kindNames.find((each) => each === name);
  if (kind !== undefined) requireAbility(kind, ability);
  // The server cannot list its hosts while its key host is down, so the key host must be fixed first.
  const outage = await findKeyHostOutage(data);
  if (outage !== undefined) {
    printNotice(`The server cannot list its machines, because ${outage}.`);
    requireAbility('key-host', ability);
  }
  const machine = choose(await readRegister(data), name);
  requireAbility(machine.Kind, ability);
  return machine;
}

function requireAbility(kind: KindName, ability: Ability): void {
  const { title, [ability]: declared } = machineKinds[kind];
  const refusal = ({ not }: Unsupported) =>
    new Failure(`This does not work for the ${title}. ${not}`, EXIT_USAGE);
  if (declared !== 'yes') throw refusal(declared);
}

/**
 * Whether the host is only configured and has no ID, which means that it has never had an HSM or a volume.
 */
export const isOnlyInSettings = ({ Kind, MachineId, Names }: ListedMachine): boolean =>
  Kind !== 'key-host' && Names.includes(MachineId);

/**
 * Returns the host that `name` identifies. A replacement may have the same name as the host that it replaces.
 * So it prefers a disconnected host, then a connected host, and then a host that is no longer in use.
 */
function choose(all: readonly ListedMachine[], name: string): ListedMachine {
  const named = all.filter(({ Kind, MachineId, Names }) => [Kind, MachineId, ...Names].includes(name));
  // Consider only the operator's hosts. A tenant chooses its own host's address, and could otherwise make a
  // name ambiguous.
  const own = named.filter(({ Owner }) => Owner === 'operator');
  const inState = (state: ListedMachine['State']) => own.filter(({ State }) => State === state);
  const silent = inState('not-connected');
  const lost = silent.filter((each) => !isOnlyInSettings(each));
  const best = [lost, silent, inState('connected'), own.slice(-1)].find(({ length }) => length);
  const [machine] = best ?? [];
  if (best === undefined || machine === undefined)
    throw new Failure(
      named[0] === undefined
        ? `The server has no machine ${name}. To list them: lockholm machine list`
        : `That machine belongs to account ${named[0].Owner}. Its owner runs this command with --profile.`,
    );
  // Several matches are fine if they have the same kind and name, because one operation marks them all as
  // lost.
  if (best.some(({ Kind, Names }) => Kind !== machine.Kind || Names.at(-1) !== machine.Names.at(-1)))
    throw new Failure(
      `That fits several machines. Give one of these ids: ${best.map(({ MachineId }) => MachineId).join(', ')}`,
      EXIT_USAGE,
    );
  return machine;
}

/**
 * Returns the account's HSM host that `name` identifies. It prefers a disconnected host, then a connected
 * host, and then a host that was marked as lost.
 */
export async function selectTenantMachine(api: ApiClient, name: string): Promise<HsmMachine> {
  const { Machines } = await api.call(model, 'ListHsmMachines', {});
  const named = Machines.filter(({ MachineId, Address }) =>
    [MachineId, Address, 'tenant-hsm-host'].includes(name),
  );
  const inUse = named.filter(({ MarkedLost }) => MarkedLost === undefined);
  const best = [inUse.filter(({ Connected }) => !Connected), inUse, named].find(({ length }) => length);
  const [machine, ...others] = best ?? [];
  if (machine === undefined) throw new Failure(`The account has no machine ${name}.`);
  if (others.length === 0) return machine;
  const ids = [machine, ...others].map(({ MachineId }) => MachineId).join(', ');
  throw new Failure(`That fits several machines. Give one of these ids: ${ids}`, EXIT_USAGE);
}
