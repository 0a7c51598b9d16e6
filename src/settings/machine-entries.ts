/**
 * Converts parsed settings back to entries of the setting `machines`, as they appear in the configuration
 * file. That setting lists the other machines that this one works with. machines.ts parses the entries.
 */

import { addressText } from '@lockholm/base/net/address';
import type { KindName } from '@lockholm/platform/machines/names';
import type { HsmHostSetting } from './rows/machines.ts';
import type { Settings } from './table.ts';

/** A server's entry for one of its hosts. */
export interface HostEntry {
  readonly kind: KindName;
  /** `HOST:PORT`. */
  readonly address: string;
  /** The path of the pre-shared key. */
  readonly key: string;
  /** Only an HSM host has the remaining members. */
  readonly zones?: readonly string[];
  readonly account?: string;
  readonly 'peer-address'?: string;
  /** Set if this host replaces the server's own HSMs. */
  readonly exclusive?: true;
}

/** On a key, HSM or volume host, the entry that describes the servers that use it. */
interface ServerEntry {
  readonly kind: 'server';
  /** The addresses and networks from which servers may connect. */
  readonly allow?: readonly string[];
  /** The path at which a key host keeps its pre-shared key. */
  readonly key?: string;
  /** On a tenant's HSM host, the AWS profile of the account to which the host adds itself. */
  readonly profile?: string;
  readonly zones?: readonly string[];
  readonly address?: string;
}

export type MachineEntry = HostEntry | ServerEntry;

const hostEntry = (
  kind: KindName,
  { address, key, zones, account, peerAddress }: HsmHostSetting,
): HostEntry => ({
  kind,
  address: addressText(address),
  key,
  ...(zones && { zones }),
  ...(account && { account }),
  ...(peerAddress && { 'peer-address': addressText(peerAddress) }),
});

/** Returns the hosts that a server's settings name. */
export function hostsIn(settings: Settings): readonly HostEntry[] {
  const { keyHost, keyHostKey, volumeHost, volumeHostKey, hsmHost, hsmHostKey, hsmHosts } = settings;
  const optional = (kind: KindName, address: Settings['keyHost'], key: string) =>
    address === null ? [] : [hostEntry(kind, { address, key })];
  return [
    ...optional('key-host', keyHost, keyHostKey),
    ...optional('volume-host', volumeHost, volumeHostKey),
    ...optional('hsm-host', hsmHost, hsmHostKey).map((entry): HostEntry => ({ ...entry, exclusive: true })),
    ...hsmHosts.map((host) => hostEntry('hsm-host', host)),
  ];
}

/** Returns the value of `machines` that gives these settings, with absolute paths. */
export function machinesIn(settings: Settings): readonly MachineEntry[] {
  if (settings.as === 'server') return hostsIn(settings);
  const { allow, profile, zones, address } = settings.servers;
  return [
    {
      kind: 'server',
      ...(allow && { allow }),
      ...(settings.as === 'key-host' && { key: settings.keyHostKey }),
      ...(profile && { profile }),
      ...(zones && { zones }),
      ...(address && { address }),
    },
  ];
}
