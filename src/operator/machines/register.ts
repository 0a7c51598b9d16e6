/**
 * For each kind of machine, reads its entries in the register of enrolled machines
 * (platform/machines/register.ts), and this node's connections to such machines.
 */

import { registeredHsmHosts, registeredTenantMachines } from '@lockholm/cloudhsm';
import { type KeyHosts, registeredKeyHosts } from '@lockholm/custody-report/sources/server';
import { registeredVolumeHosts } from '@lockholm/ebs';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { KindName } from '@lockholm/platform/machines/names';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import type { Settings } from '@lockholm/settings/settings';

export interface RegisterParts {
  readonly rows: Rows;
  readonly keyHosts: () => Promise<KeyHosts | undefined>;
}

export interface LinkParts {
  readonly settings: Pick<Settings, 'keyHost'>;
  readonly hsmHost: Pick<HsmHosts, 'remote'>;
  readonly volumeHost: Pick<VolumeClient, 'machine' | 'state' | 'problem'>;
}

/** A machine that this node connects to, or tries to. */
export interface Link {
  readonly name: string;
  /** The machine's id. If it is not known, the name identifies the machine. */
  readonly id: string | undefined;
  readonly isConnected: boolean;
  readonly problem: string | undefined;
}

interface Reader {
  /** Rejects with RowError if a row is damaged. */
  read(parts: RegisterParts): Promise<readonly (RegisteredMachine & { readonly hsms?: number })[]>;
  links(parts: LinkParts): readonly Link[];
}

const hsmLinks = ({ hsmHost }: LinkParts, isTenants: boolean): readonly Link[] =>
  hsmHost.remote
    .filter(({ options }) => (options.added !== undefined) === isTenants)
    .map(({ machine = '', machineId, options, problem }) => ({
      name: machine,
      id: options.added?.id ?? machineId,
      isConnected: machineId !== undefined,
      problem,
    }));

export const readers: Readonly<Record<KindName, Reader>> = {
  'key-host': {
    read: async ({ keyHosts }) => registeredKeyHosts(await keyHosts()),
    // A server answers no call while its key host is unavailable, so the key host must be connected now.
    links: ({ settings: { keyHost } }) =>
      keyHost === null ? [] : [{ name: keyHost.host, id: undefined, isConnected: true, problem: undefined }],
  },
  'hsm-host': {
    read: ({ rows }) => registeredHsmHosts(rows),
    links: (parts) => hsmLinks(parts, false),
  },
  'tenant-hsm-host': {
    read: ({ rows }) => registeredTenantMachines(rows),
    links: (parts) => hsmLinks(parts, true),
  },
  'volume-host': {
    read: ({ rows }) => registeredVolumeHosts(rows),
    links: ({ volumeHost: { machine: name, state, problem } }) =>
      name === undefined ? [] : [{ name, id: undefined, isConnected: state === 'connected', problem }],
  },
};
