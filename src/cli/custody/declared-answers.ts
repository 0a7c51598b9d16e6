/**
 * Converts the answers to the questions of `lockholm custody declare` into facts. docs/operate/operating.md, "Declared
 * facts".
 */
import type { Law } from '../../core/laws.ts';
import { OWNER } from '../../custody/collect/names.ts';
import { OPERATOR, TENANT } from '../../custody/facts.ts';
import type { DeclaredItem, Replacement } from './declarations-file.ts';

export const NOBODY = 'nobody';
export const IN_MACHINE = 'here';

const party = (name: string, kind: string, owner: string) => ({ fact: 'party', party: name, kind, owner });

/** Declares the host's provider: a name, or `nobody` if the machine belongs to its administrators, `owners`. */
export const providerReplacement = (
  provider: string,
  host: string,
  owners: readonly string[],
): Replacement => ({
  instead: [{ fact: 'provider', host }],
  facts:
    provider === NOBODY
      ? owners.map((owner) => ({ fact: 'provider', party: owner, host }))
      : [party(provider, 'host-provider', provider), { fact: 'provider', party: provider, host }],
});

/** Declares the host's administrators. They are parties of the operator, except those in `tenants`. */
export const rootReplacement = (
  names: readonly string[],
  host: string,
  tenants: readonly string[] = [],
): Replacement => ({
  instead: [{ fact: 'root', host }, ...tenants.map((name) => party(name, 'root', OPERATOR))],
  facts: names.flatMap((name) => [
    tenants.includes(name) ? party(name, TENANT, TENANT) : party(name, 'root', OPERATOR),
    { fact: 'root', party: name, host },
  ]),
});

/** Declares who took the seal off the machine at time `at`. `keeper` is `here` if the seal stays on the machine. */
export const sealKeeperReplacement = (keeper: string, at: string): Replacement => ({
  instead: [
    { fact: 'keeper', secret: 'seal' },
    { fact: 'place', place: 'seal-file' },
  ],
  facts:
    keeper === IN_MACHINE
      ? []
      : [
          party(keeper, 'keeper', 'operator'),
          { fact: 'keeper', party: keeper, secret: 'seal' },
          { fact: 'place', place: 'seal-file', kind: 'seal', until: at },
        ],
});

/** Declares the accounts whose owners run the server themselves. */
export const selfHostedReplacement = (accounts: readonly string[]): Replacement => ({
  instead: [{ fact: 'selfhosted' }],
  facts: accounts.map((account) => ({ fact: 'selfhosted', account })),
});

/**
 * Declares the laws of a party or group. A member's own law overrides that of its group. Earlier versions wrote a
 * group's law for each member, so if all members have the same laws, those are replaced too.
 */
export function lawReplacement(
  name: string,
  laws: readonly Law[],
  facts: readonly DeclaredItem[],
): Replacement {
  const members = membersOf(name, facts);
  const isOneAnswer = new Set(members.map((member) => lawsOf(member, facts).join())).size === 1;
  return {
    instead: [name, ...(isOneAnswer ? members : [])].map((member) => ({ fact: 'law', party: member })),
    facts: laws.map((law) => ({ fact: 'law', party: name, law })),
  };
}

/** Returns the laws that are declared for a party. */
export const lawsOf = (name: string, facts: readonly DeclaredItem[]): readonly string[] =>
  facts.flatMap((fact) => (fact.fact === 'law' && fact.party === name ? (fact.law ?? []) : []));

/** The roles for which earlier versions wrote the law of each group. */
const groups: ReadonlyMap<string, { readonly owner: string; readonly kinds: readonly string[] }> = new Map([
  [OPERATOR, { owner: OPERATOR, kinds: ['staff', 'service-account', 'keeper', 'root'] }],
  [OWNER, { owner: TENANT, kinds: ['tenant', 'root-credential', 'hsm-administrator', 'crypto-user'] }],
]);

/** Expands a group to its declared members, plus the report's placeholder for each role that has no declared party. */
function membersOf(name: string, facts: readonly DeclaredItem[]): readonly string[] {
  const group = groups.get(name);
  if (group === undefined) return [];
  const parties = facts.filter(({ fact }) => fact === 'party');
  return [
    ...parties.flatMap((each) => (each.owner === group.owner ? (each.party ?? []) : [])),
    ...group.kinds.filter((kind) => parties.every((each) => each.kind !== kind)),
  ];
}
