/**
 * Defines, for each kind of machine that works with the server, the names that declarations can use and the
 * reports that may show it. A new kind in platform/machines/names.ts does not compile until it has an entry
 * here, and one in ../../collect/machine-kinds.ts.
 */

import {
  type Names,
  sealAtName,
  sealPlaceAt,
  volumeHostName,
  volumesName,
} from '@lockholm/custody-rules/names';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import type { Machine } from '../sources.ts';
import { hostsOf, registerOf } from './register.ts';

interface MachineTraits {
  /** Returns the names by which declarations can refer to the things on a host. */
  names(host: string): Omit<Names, 'hosts'>;
  /**
   * Whether the machine has the root key. If so, its former root users and providers count like the server's.
   */
  readonly hasRootKey: boolean;
  /**
   * Whose reports may name the machine. A machine that is shown only to its users is not in `Machine`, which
   * every tenant gets. Such a machine is found through the database rows that the asking tenant may read.
   */
  readonly shownTo: 'every tenant' | 'its users';
}

const NO_NAMES = { users: [], processes: [], places: [], secrets: [] } as const;

/** Returns the name of the operating system user of an HSM host. It is printed after the words "the user". */
export const hsmHostUser = (host: string): string => `of the HSM host ${host}`;

const hsmHost: MachineTraits = {
  names: (host) => ({
    ...NO_NAMES,
    users: [hsmHostUser(host)],
    places: [sealPlaceAt(host)],
    secrets: [sealAtName(host)],
  }),
  hasRootKey: false,
  shownTo: 'its users',
};

export const machineTraits: Readonly<Record<KindName, MachineTraits>> = {
  'key-host': { names: () => NO_NAMES, hasRootKey: true, shownTo: 'every tenant' },
  'hsm-host': hsmHost,
  'tenant-hsm-host': hsmHost,
  'volume-host': {
    names: (host) => ({ ...NO_NAMES, processes: [volumeHostName(host)], places: [volumesName(host)] }),
    hasRootKey: false,
    shownTo: 'every tenant',
  },
};

/** Returns the names by which declarations can refer to these machines, and to the things on them. */
export function namesOfMachines(machines: readonly Pick<RegisteredMachine, 'kind' | 'names'>[]): Names {
  const all = kindNames.flatMap((kind) =>
    hostsOf(machines, kind).map((host): Names => ({ hosts: [host], ...machineTraits[kind].names(host) })),
  );
  const distinct = (member: keyof Names) => [...new Set(all.flatMap((names) => names[member]))];
  return {
    hosts: distinct('hosts'),
    users: distinct('users'),
    processes: distinct('processes'),
    places: distinct('places'),
    secrets: distinct('secrets'),
  };
}

/** Returns the names of the machines, other than servers, that have had a root key. */
export const hostsWithRootKey = (machine: Machine): readonly string[] =>
  kindNames
    .filter((kind) => machineTraits[kind].hasRootKey)
    .flatMap((kind) => hostsOf(registerOf(machine), kind));
