/**
 * The display names of the people, companies and groups ("parties" and "actors") in a custody report, such as
 * `the hosting provider` for the ID `host-provider`, and the synonyms that questions may use.
 */

import { type Actor, jurisdictionOfGovernment, UNDECLARED_JURISDICTION } from './actors.ts';
import type { PartyKind } from './facts.ts';
import { jurisdictionAdjective, jurisdictionName, parseJurisdiction } from './jurisdictions.ts';
import { FORMER_AWS, FORMER_PROVIDER, SLOT_HOLDERS } from './names.ts';

export const OPERATOR_AS_ONE = 'operator-as-one';
export const UNDECLARED_AUTHORITY = `authority:${UNDECLARED_JURISDICTION}`;

export interface PartyNames {
  /** The name to show if the operator has not named a party of this kind. */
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

/** The kinds of actor that consist of several parties. */
type JointKind =
  typeof OPERATOR_AS_ONE | 'provider' | 'root-attacker' | 'stolen-server' | 'external-principals';
/**
 * The kinds of party for the source of a migration. The server records those itself, so they cannot be
 * declared.
 */
type SourceKind = typeof FORMER_AWS | typeof FORMER_PROVIDER;

export const partyNames: Readonly<Record<PartyKind | JointKind | SourceKind, PartyNames>> = {
  provider: defineNames('the provider', 'provider'),
  'root-attacker': defineNames('an attacker with root', 'attacker', 'hacker'),
  'stolen-server': defineNames('someone who steals the server', 'stolen server'),
  'external-principals': defineNames('external principals', 'external principal', 'other accounts'),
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
  'seal-holder': defineNames('whoever keeps the server’s seal', 'keeps the seal', 'holder of the seal'),
  approver: defineNames('whoever approves uses', 'approves uses', 'approver'),
  'host-provider': defineNames(
    'the hosting provider',
    'hosting provider',
    ...[
      'hosting company',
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
  'identity-provider': defineNames('the identity provider', 'identity provider'),
  'xks-provider': defineNames(
    'AWS',
    'calls your XKS proxy',
    'xks provider',
    'provider that calls your XKS proxy',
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
  // "us" is not a synonym, because names ignore case and it would match a question about the US.
  tenant: defineNames('you', 'owner of the keys', 'we', 'me', 'tenant', 'customer'),
  'hsm-administrator': defineNames('your HSM administrator', 'HSM administrator', 'hsm administrator'),
  'crypto-user': defineNames('your HSM users', 'HSM user', 'hsm user', 'crypto user'),
  'root-credential': defineNames('your root access key', 'root access key', 'root access key'),
  credential: defineNames('an access key of yours', 'access key', 'access key', 'access keys'),
  'other-account': defineNames('another account', 'outsider', 'other account'),
  'former-administrator': defineNames('a former administrator', 'former administrator'),
  [FORMER_AWS]: defineNames('AWS', 'former provider'),
  [FORMER_PROVIDER]: defineNames('the former provider', 'former provider'),
  'attacker-with-disk': defineNames('someone who steals the machine', 'stolen machine', 'stolen disk'),
  'attacker-with-backup': defineNames('someone who steals a backup', 'stolen backup'),
  'attacker-with-stolen-copy': defineNames('the past thief', 'past thief', 'stolen copy'),
  'attacker-on-running-machine': defineNames('an attacker on the running machine', 'running machine'),
};

/** The kinds of party that belong to the keys' owner. */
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
 * Returns a display name, such as `the hosting provider` or `the US government`. A declared name is
 * unchanged.
 */
export function partyText(name: string): string {
  if (name === SLOT_HOLDERS) return 'the seal’s holders';
  const text = jurisdictionOfGovernment(name);
  if (text === undefined) return known(name)?.called ?? name;
  const jurisdiction = parseJurisdiction(text);
  if (jurisdiction === undefined) return 'a government';
  if (jurisdiction === 'EU' || jurisdiction === 'EEA') return `a government in the ${jurisdiction}`;
  const adjective = jurisdictionAdjective(jurisdiction);
  return adjective === undefined
    ? `the government of ${jurisdictionName(jurisdiction)}`
    : `the ${adjective} government`;
}

/** Like `partyText`, but adds the role of a declared party: `Acme (hosting provider)`. */
export function actorText({ id, kind }: Pick<Actor, 'id' | 'kind'>): string {
  const role = id === kind || id === SLOT_HOLDERS || kind === 'authority' ? undefined : known(kind)?.role;
  return role === undefined ? partyText(id) : `${id} (${role})`;
}

/** Capitalises the first letter, unless the text is an ARN. */
export const capitalize = (text: string): string =>
  text.startsWith('arn:') ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** Joins items as an English list: `Ann`, `Ann and Bob`, `Ann, Bob and Cem`. */
export function joinWords(items: readonly string[], last = 'and'): string {
  const [end = '', ...before] = items.toReversed();
  return before.length === 0 ? end : `${before.toReversed().join(', ')} ${last} ${end}`;
}

/** The most names that a list shows before it is abbreviated. */
const MAX_NAMES = 3;

/** Joins names and abbreviates a long list: `a, b, c and 77 more`. */
export function namesOf(names: readonly string[], max = MAX_NAMES): string {
  const more = names.length - max;
  return joinWords(more > 1 ? [...names.slice(0, max), `${more} more`] : names);
}
