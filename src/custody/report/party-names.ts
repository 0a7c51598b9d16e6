/** Display names of actors, such as `the hosting company` for the id `host-provider`. */
import { UNDECLARED_LAW } from '../actors.ts';
import type { PartyKind } from '../facts.ts';
import type { RowReport } from './report.ts';

export const OPERATOR_AS_ONE = 'operator-as-one';
const AUTHORITY = 'authority:';
export const UNDECLARED_AUTHORITY = `${AUTHORITY}${UNDECLARED_LAW}`;

export interface PartyNames {
  /** The name to show if no party of this kind is declared. */
  readonly called: string;
  /** The role to show after the name of a declared party. */
  readonly role: string;
  /** Synonyms that `lockholm custody ask` accepts. */
  readonly also: readonly string[];
}

const defineNames = (called: string, role: string, ...also: readonly string[]): PartyNames => ({
  called,
  role,
  also,
});

export const partyNames: Readonly<Record<PartyKind | typeof OPERATOR_AS_ONE, PartyNames>> = {
  [OPERATOR_AS_ONE]: defineNames(
    'whoever runs this server',
    'runs this server',
    'operator',
    'server operator',
  ),
  staff: defineNames('the operator’s staff', 'staff', 'staff', 'employee', 'employees', 'support'),
  'service-account': defineNames(
    'the server’s user account',
    'has the server’s user account',
    'service account',
  ),
  root: defineNames(
    'the machine’s administrator',
    'administrator',
    'administrator',
    'admin',
    'root',
    'sysadmin',
  ),
  keeper: defineNames('the seal’s keeper', 'keeps the seal', 'keeper of the seal', 'seal keeper', 'keeper'),
  approver: defineNames('whoever approves uses', 'approves uses', 'approver'),
  'host-provider': defineNames(
    'the hosting company',
    'hosting company',
    ...[
      'hosting provider',
      'host provider',
      'hoster',
      'cloud provider',
      'cloud',
      'data center',
      'data centre',
    ],
  ),
  'database-provider': defineNames('the database provider', 'database provider'),
  'backup-provider': defineNames('the backup provider', 'backup provider', 'backup company'),
  'bucket-provider': defineNames('the storage provider', 'storage provider', 'storage company'),
  'xks-provider': defineNames(
    'the provider that calls your XKS proxy',
    'calls your XKS proxy',
    'xks provider',
  ),
  'tls-endpoint': defineNames(
    'whoever terminates TLS',
    'terminates TLS',
    'ends the TLS',
    'load balancer',
    'proxy',
    'cdn',
  ),
  build: defineNames('whoever releases the software', 'releases the software', 'software vendor', 'vendor'),
  network: defineNames('whoever is on the network', 'network', 'eavesdropper', 'internet provider'),
  tenant: defineNames('you', 'owner of the keys', 'we', 'us', 'me', 'tenant', 'customer'),
  'hsm-administrator': defineNames('your HSM administrator', 'HSM administrator', 'hsm administrator'),
  'crypto-user': defineNames('your HSM users', 'HSM user', 'hsm user', 'crypto user'),
  'root-credential': defineNames('your root access key', 'root access key', 'root access key'),
  credential: defineNames('an access key of yours', 'access key', 'access key', 'access keys'),
  'other-account': defineNames('another account', 'outsider', 'other account'),
  'former-administrator': defineNames('a former administrator', 'former administrator'),
  'thief-of-disk': defineNames('a thief of the disk', 'thief of the disk', 'thief', 'disk thief'),
  'thief-of-backup': defineNames(
    'a thief of a backup',
    'thief of a backup',
    'thief of the backup',
    'backup thief',
  ),
  'thief-of-running-machine': defineNames(
    'a thief of the running machine',
    'thief of the running machine',
    'thief of the machine',
  ),
  'thief-of-stopped-machine': defineNames(
    'a thief of the stopped machine',
    'thief of the stopped machine',
    'thief of the machine',
  ),
};

/** The kinds of parties that own the keys. */
export const tenantKinds: readonly string[] = [
  'tenant',
  'hsm-administrator',
  'crypto-user',
  'root-credential',
  'credential',
] satisfies readonly PartyKind[];

const known = (kind: string): PartyNames | undefined =>
  Object.hasOwn(partyNames, kind) ? partyNames[kind as keyof typeof partyNames] : undefined;

/**
 * Returns a display name, such as `the hosting company` or `an authority under US law`. A declared name is unchanged.
 */
export function partyWords(name: string): string {
  if (name === UNDECLARED_AUTHORITY) return 'any authority';
  if (name.startsWith(AUTHORITY)) return `an authority under ${name.slice(AUTHORITY.length)} law`;
  return known(name)?.called ?? name;
}

/** Like `partyWords`, but adds the role of a declared party: `Acme (hosting company)`. */
export function actorWords({ id, kind }: Pick<RowReport['actor'], 'id' | 'kind'>): string {
  const role = id === kind || id.startsWith(AUTHORITY) ? undefined : known(kind)?.role;
  return role === undefined ? partyWords(id) : `${id} (${role})`;
}

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Joins items as an English list: `Ann`, `Ann and Bob`, `Ann, Bob and Cem`. */
export function joinWords(items: readonly string[], last = 'and'): string {
  const [end = '', ...before] = items.toReversed();
  return before.length === 0 ? end : `${before.toReversed().join(', ')} ${last} ${end}`;
}
