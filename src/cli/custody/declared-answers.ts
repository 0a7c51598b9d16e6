/**
 * Converts the answers to the questions of `lockholm custody declare` into facts. docs/operate/operating.md, "Declared
 * facts".
 */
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

/** Declares the host's administrators, as parties of the operator. */
export const rootReplacement = (names: readonly string[], host: string): Replacement => ({
  instead: [{ fact: 'root', host }],
  facts: names.flatMap((name) => [party(name, 'root', 'operator'), { fact: 'root', party: name, host }]),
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

/** Names that stand for several parties: the people who run the server, and the owner of the keys. */
export const groups = ['operator', 'owner'] as const;

/** Declares the laws of a party or group. If the members of a group differ, only those without a law are changed. */
export function lawReplacement(
  name: string,
  laws: readonly string[],
  facts: readonly DeclaredItem[],
  host: string,
): Replacement {
  const members = membersOf(name, facts, host);
  const known = members.map(({ party: one }) => lawsOf(one, facts).join());
  const isOneAnswer = known.every((law) => law === known[0]);
  const asked = members.filter((_, index) => isOneAnswer || known[index] === '');
  return {
    instead: asked.map((member) => ({ fact: 'law', party: member.party })),
    facts: asked.flatMap((member) => [
      ...(member.kind === undefined ? [] : [party(member.party, member.kind, TENANT)]),
      ...laws.map((law) => ({ fact: 'law', party: member.party, law })),
    ]),
  };
}

/** Returns the laws that are declared for a party. */
export const lawsOf = (name: string, facts: readonly DeclaredItem[]): readonly string[] =>
  facts.flatMap((fact) => (fact.fact === 'law' && fact.party === name ? (fact.law ?? []) : []));

interface Member {
  readonly party: string;
  /** The kind of party, if the report has such a party for some keys only. It is then declared with its law. */
  readonly kind?: string;
}

/** Expands a group to its declared members, plus the report's placeholder for each role that has no declared party. */
export function membersOf(name: string, facts: readonly DeclaredItem[], host: string): readonly Member[] {
  if (name !== 'operator' && name !== 'owner') return [{ party: name }];
  const owner = name === 'operator' ? OPERATOR : TENANT;
  const own = facts.filter((fact) => fact.fact === 'party' && fact.owner === owner);
  const isOpen = (kind: string) => !facts.some((fact) => fact.fact === 'party' && fact.kind === kind);
  const declared = own.map((fact) => ({ party: fact.party ?? '' }));
  if (name === 'owner')
    return [...declared, ...ownerKinds.filter(isOpen).map((kind) => ({ party: kind, kind }))];
  const isRootKnown = facts.some((fact) => fact.fact === 'root' && fact.host === host);
  const kinds = ['staff', 'service-account', 'keeper', ...(isRootKnown ? [] : ['root'])];
  return [...declared, ...kinds.filter(isOpen).map((kind) => ({ party: kind }))];
}

const ownerKinds = ['tenant', 'root-credential', 'hsm-administrator', 'crypto-user'] as const;
