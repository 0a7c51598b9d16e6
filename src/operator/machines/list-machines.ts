/**
 * The operator operation that lists the enrolled key hosts, HSM hosts and volume hosts, with the state of
 * their connections.
 */

import {
  count,
  flag,
  isoTime,
  listOf,
  oneOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { type Link, type LinkParts, type RegisterParts, readers } from './register.ts';

const machine = structure(
  {
    Kind: oneOf(...kindNames),
    MachineId: text,
    /** `operator`, or the id of an account. */
    Owner: text,
    /** Every name or address that the machine has had, with the latest last. */
    Names: listOf(text),
    State: oneOf('connected', 'not-connected', 'marked-lost', 'replaced', 'removed'),
    /** Whether the node that answers this call is connected to the machine. */
    Connected: flag,
    Problem: text,
    /** When the machine was enrolled. This time and `Ended` are absent unless they were recorded. */
    Admitted: text,
    Ended: text,
    /** The number of its HSMs, if it has had any. */
    Hsms: count,
  },
  ['Problem', 'Admitted', 'Ended', 'Hsms'],
);

export type ListedMachine = ValueOf<typeof machine>;
type Entry = RegisteredMachine & { readonly hsms?: number };

/**
 * Lists the machines that the database records (the register), and those that only the settings name so far.
 */
export const listMachines = (parts: RegisterParts & LinkParts) =>
  operatorOperation({
    name: 'ListMachines',
    input: structure({}),
    output: structure({
      Machines: listOf(machine),
      /** The kinds that are not listed, because one of their rows is damaged. */
      UnknownKinds: listOf(oneOf(...kindNames)),
    }),
    readOnly: true,
    audit: [],
    async run() {
      const Machines: ListedMachine[] = [];
      const UnknownKinds: KindName[] = [];
      for (const kind of kindNames) {
        // One tenant's damaged cluster must not keep the operator from marking a machine of another kind as
        // lost.
        const entries = await readers[kind].read(parts).catch(ignoreDamage);
        if (entries === undefined) UnknownKinds.push(kind);
        else Machines.push(...withLinks(kind, entries, readers[kind].links(parts)));
      }
      return { Machines, UnknownKinds };
    },
  });

/**
 * Describes the recorded machines of one kind, and any others to which this node has a connection (a link).
 */
function withLinks(kind: KindName, entries: readonly Entry[], links: readonly Link[]): ListedMachine[] {
  const leadsTo = (link: Link, { id, names, end }: Entry): boolean =>
    end === null && (link.id === undefined ? names.includes(link.name) : link.id === id);
  const linkTo = (entry: Entry) => links.find((link) => leadsTo(link, entry));
  // Only the operator's machines can be missing from the register. The server connects to a tenant's machine
  // only if it has a row for it.
  const unregistered = (machineKinds[kind].owner === 'operator' ? links : [])
    .filter((link) => !entries.some((entry) => leadsTo(link, entry)))
    .map((link) => {
      const { name, id = name } = link;
      return describe({ kind, id, owner: 'operator', names: [name], admitted: null, end: null }, link);
    });
  return [...entries.map((entry) => describe(entry, linkTo(entry))), ...unregistered];
}

function describe(entry: Entry, link: Link | undefined): ListedMachine {
  const { kind, id, owner, names, admitted, end, hsms } = entry;
  const Connected = link?.isConnected === true;
  return {
    Kind: kind,
    MachineId: id,
    Owner: owner,
    Names: names,
    State: Connected ? 'connected' : (end?.how ?? (!link && hsms === 0 ? 'removed' : 'not-connected')),
    Connected,
    ...(link?.problem !== undefined && { Problem: link.problem }),
    ...(admitted !== null && { Admitted: isoTime(admitted) }),
    ...(typeof end?.time === 'number' && { Ended: isoTime(end.time) }),
    ...(hsms !== undefined && { Hsms: hsms }),
  };
}
