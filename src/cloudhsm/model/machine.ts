/**
 * Defines the database record of a machine that a tenant has added to run its HSMs, and the checks on its
 * address. See docs/internals/design.md#hsm-hosts.
 */

import { isIP, SocketAddress } from 'node:net';
import { type AccountId, PARTITION } from '@lockholm/base/ids';
import { addressMatcher } from '@lockholm/base/net/trusted-proxies';
import type { Jurisdiction } from '@lockholm/custody-rules/jurisdictions';
import type { Binding } from '@lockholm/keys/engine/protocol/binding';
import { TENANT_MACHINE_PREFIX } from '@lockholm/keys/hsm-host/tenant-machine-id';
import { isPublicAddress } from '@lockholm/kms';
import type { CredentialOrigin } from '@lockholm/platform/auth/people';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import { defineTable, settingTable } from '@lockholm/platform/database/table';

export interface TenantMachine {
  readonly account: AccountId;
  readonly id: string;
  /** An IP address, so that no name server decides where the server connects. */
  readonly host: string;
  readonly port: number;
  /**
   * The zones whose HSMs the machine runs. If empty, it gets all zones that the account's other machines do
   * not name.
   */
  readonly zones: readonly string[];
  /**
   * The ARN of the caller that added the machine. If another caller changes its address and its key, that
   * counts as a new addition. `added` is the time of the addition, in milliseconds since the epoch.
   */
  readonly addedBy: string;
  readonly added: number;
  /** Whether the machine has ever had the address of one of the server's nodes, or of an operator's host. */
  readonly wasOnServer: boolean;
  /**
   * The hosting providers that the account has declared, oldest first. Absent until the first declaration.
   */
  readonly providers?: readonly MachineProvider[];
  /** The machine's TLS pre-shared key, encrypted by an engine, in base64. */
  readonly token: string;
  /** The credential with which the machine reports its address (machines/credential.ts), if it has one. */
  readonly credential?: MachineCredential;
  /**
   * When the account marked the machine as lost. The row is kept, so that the machine is refused and the
   * custody report still attributes its history to the account.
   */
  readonly markedLost?: number;
}

export interface MachineCredential extends CredentialOrigin {
  readonly id: string;
  /** The SHA-256 of the credential, in hexadecimal. */
  readonly hash: string;
  /** The ARN of the caller that created it. `created` is in milliseconds since the epoch. */
  readonly by: string;
  readonly created: number;
}

/**
 * An operator's host is marked as lost by a row in the table `setting`. The row's id is this prefix followed
 * by the machine id.
 */
export const LOST_HOSTS = 'hsm-host-marked-lost/';
/** `time` is when the host was marked as lost, in milliseconds since the epoch. */
export const lostHostTable = settingTable.as<{ readonly time: number }>();

export interface MachineProvider {
  /** The company that rents out or houses the machine, or `OWN_PREMISES` (custody-rules/jurisdictions.ts). */
  readonly name: string;
  /** The jurisdictions that the provider is subject to. */
  readonly jurisdictions: readonly Jurisdiction[];
  /**
   * The address to which the declaration applies. At another address, the machine may have another provider.
   */
  readonly host: string;
  /** The ARN of the caller that declared it. Times are milliseconds since the epoch. */
  readonly by: string;
  readonly time: number;
  /** When another provider was declared instead. */
  readonly until?: number;
}

/** Returns the provider that is declared for the machine's present address, if any. */
export const presentProvider = ({ host, providers = [] }: TenantMachine): MachineProvider | undefined =>
  providers.slice(-1).find((last) => last.host === host);

/** Returns the context to which the machine's encrypted pre-shared key is bound. */
export const bindingOf = ({ account, id }: Pick<TenantMachine, 'account' | 'id'>): Binding => ({
  kind: 'store-credential',
  partition: PARTITION,
  account,
  region: '*',
  keyId: id,
  materialId: '',
  keySpec: '',
  usage: 'hsm-host',
  origin: 'AWS_CLOUDHSM',
});

/** Keyed by `<account>/<machine id>`. */
export const tenantMachineTable = defineTable<TenantMachine>({
  name: 'hsm-machine',
  sinceSchema: 16,
  secret: {
    kind: 'store-credential',
    renewal: { byOwner: 'The tenant’s machine generates it, and registers a new one.' },
  },
  backup: 'sync',
  // Access or the custody report depends on these rows, so the audit log tracks their state.
  isDeciding: true,
  onReset: 'keep',
  token: { binding: ({ value }) => bindingOf(value) },
  files: 'none',
  // Each row counts towards its account's storage limit.
  charges: toAccountOfId,
});

/** Whether the id is that of a machine that a tenant added. */
export const isTenantMachine = (id: string | undefined): boolean =>
  id?.startsWith(TENANT_MACHINE_PREFIX) === true;

/**
 * Returns whether the text is an IP address in canonical form. An IPv4-mapped IPv6 address is not canonical.
 */
export const isCanonicalAddress = (address: string): boolean =>
  isIP(address) === 4 ||
  (isIP(address) === 6 &&
    !/[.%]/.test(address) &&
    new SocketAddress({ address, family: 'ipv6' }).address === address);

/**
 * Returns whether the setting `hsm-allow-list` allows the address. A `/0` network matches only public
 * addresses.
 */
export const isAllowedAddress = (address: string, allowList: readonly string[]): boolean =>
  addressMatcher(isPublicAddress(address) ? allowList : allowList.filter((each) => !/\/0{1,3}$/.test(each)))(
    address,
  );

/** Returns the message for an address that `isAllowedAddress` refuses. */
export const notAllowed = (address: string): string =>
  `The server may not connect to ${address}. To allow that, its operator runs this on the server: lockholm admin set hsm-allow-list+=${address} --reload`;
