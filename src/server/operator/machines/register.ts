/**
 * For each kind of machine, reads its entries in the register of enrolled machines
 * (platform/machines/register.ts), and this node's connections to such machines.
 */

import type { HsmHosts } from '../../../keys/hsm-host/hosts.ts';
import type { VolumeClient } from '../../../keys/volume-host/client.ts';
import { type KeyHosts, registeredKeyHosts } from '../../custody/sources/server.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { KindName } from '../../platform/machines/names.ts';
import type { RegisteredMachine } from '../../platform/machines/register.ts';
import { registeredHsmHosts, registeredTenantMachines } from '../../services/cloudhsm/index.ts';
import { registeredVolumeHosts } from '../../services/ec2/index.ts';
import type { Settings } from '../../settings/settings.ts';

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
