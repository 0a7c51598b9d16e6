/**
 * Selects the declarations that a tenant's custody report may show. A declaration is the operator's statement
 * about a party (a person, company or role), such as which machine it administers. The report assumes the
 * worst case for anything that is not declared, so hiding a declaration is safe.
 */

import { OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import {
  accountAliases,
  builtInParties,
  IDENTITY_PROVIDER,
  issuerParty,
  TLS_ENDPOINT,
} from '@lockholm/custody-rules/names';
import { People } from '@lockholm/custody-rules/people';
import { SERVER_ROLES, UNNAMED } from '@lockholm/custody-rules/placeholders';
import type { Declared } from '../records/declarations.ts';
import { declaredFacts } from '../records/declared-facts.ts';

/** The account that asks for the report. */
export interface Viewer {
  readonly id: string;
  readonly name: string;
  /** The ids and names of all other accounts. */
  readonly others: Pick<ReadonlySet<string>, 'has'>;
  /** The names of the custodians, who approve sensitive operations. Every tenant can read these names. */
  readonly custodians?: readonly string[];
  /** The OIDC issuers that the account has registered, or has had sessions from. */
  readonly issuers?: readonly string[];
  /** Whether a machine, user, process, place, secret, key or material belongs to another account. */
  readonly isForeign: (name: string) => boolean;
}

/** The kinds of party that get access from their role alone. */
const ROLES = [...SERVER_ROLES, 'hsm-administrator', 'crypto-user', 'root-credential', TLS_ENDPOINT];

/** The fields of a declaration that name something to which a party has access. */
const THINGS = ['host', 'user', 'process', 'place', 'secret', 'material', 'key', 'issuer'];
const thingsIn = ({ about }: Declared): readonly string[] => THINGS.flatMap((field) => about[field] ?? []);

/**
 * Returns the names of the viewer's issuers. If several accounts share an issuer's name, it is qualified by
 * the account: see ../../collect/callers/issuers.ts.
 */
const issuersOf = ({ id, issuers = [] }: Viewer): readonly string[] =>
  issuers.flatMap((name) => [name, `${name} for ${id}`]);

/** Returns the declarations about the server, the viewer, and the parties that have access to either. */
export function declarationsFor(viewer: Viewer, all: readonly Declared[]): readonly Declared[] {
  const concerning = all.filter((fact) =>
    fact.about.issuer === undefined
      ? !thingsIn(fact).some(viewer.isForeign)
      : issuersOf(viewer).includes(fact.about.issuer),
  );
  const shown = visibleParties(viewer, all, concerning);
  const isShown = ({ about: { party, account } }: Declared) =>
    (party === undefined || shown.has(party)) &&
    (account === undefined || accountAliases(viewer.id, viewer.name).includes(account));
  const parties = all.filter(({ fact }) => fact === 'party');
  // All declared parties of a kind share its role, so one placeholder without a jurisdiction stands for the
  // hidden parties.
  const placeholders = ROLES.flatMap((kind) => {
    const hidden = parties.find((fact) => fact.about.kind === kind && !isShown(fact));
    if (hidden === undefined) return [];
    const owner = hidden.about.owner === TENANT ? TENANT : OPERATOR;
    return { ...hidden, declaredBy: 'the operator', about: { party: `${UNNAMED}${kind}`, kind, owner } };
  });
  return [...concerning.filter(isShown), ...placeholders];
}

function visibleParties(
  viewer: Viewer,
  all: readonly Declared[],
  concerning: readonly Declared[],
): ReadonlySet<string> {
  const people = new People(declaredFacts(all));
  const parties = people.each('party');
  const own = people.tenantOf(viewer.id, viewer.name);
  const isOnlyTenant =
    !viewer.others.has(own) && parties.every(({ party, kind }) => kind !== TENANT || party === own);
  const withPower = (facts: readonly Declared[]) =>
    new Set(facts.flatMap((fact) => (thingsIn(fact).length > 0 ? (fact.about.party ?? []) : [])));
  const powerful = withPower(all);
  // A party without declared access has the default access of its kind.
  const hasRole = (kind: string, owner: string) =>
    owner === TENANT
      ? isOnlyTenant
      : [...SERVER_ROLES, 'approver'].includes(kind) || kind.endsWith('-provider');
  const byOwner = parties
    .filter(
      ({ party, kind, owner }) =>
        kind !== IDENTITY_PROVIDER &&
        !viewer.others.has(party) &&
        (owner === OPERATOR || kind === TLS_ENDPOINT || (hasRole(kind, owner) && !powerful.has(party))),
    )
    .map(({ party }) => party);
  const shown = new Set([
    ...[
      ...builtInParties,
      ...accountAliases(viewer.id, viewer.name),
      ...(viewer.custodians ?? []),
      ...issuersOf(viewer).map(issuerParty),
      ...byOwner,
    ],
    ...(viewer.others.has(own) ? [] : [own]),
    ...withPower(concerning),
  ]);
  for (const party of shown) shown.add(people.owner(party) ?? party);
  return shown;
}
