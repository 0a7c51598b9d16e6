/** Selects the declarations that a tenant may see. A missing declaration counts at its worst, so hiding one is safe. */

import { declaredFacts } from '../collect/declared.ts';
import { People } from '../collect/people.ts';
import type { Declared } from '../declarations.ts';
import { OPERATOR, partyKinds, TENANT } from '../facts.ts';

export interface Viewer {
  readonly id: string;
  readonly name: string;
  /** The ids and names of all other accounts. */
  readonly others: ReadonlySet<string>;
  /** Whether a machine, user, process, place, secret, key or material belongs to another account. */
  readonly isForeign: (name: string) => boolean;
}

const THINGS = ['host', 'user', 'process', 'place', 'secret', 'material', 'key'];
const thingsIn = ({ about }: Declared): readonly string[] => THINGS.flatMap((field) => about[field] ?? []);

/** Returns the declarations about the server, the viewer, and the parties that have power over either. */
export function declarationsFor(viewer: Viewer, all: readonly Declared[]): readonly Declared[] {
  const concerning = all.filter((fact) => !thingsIn(fact).some(viewer.isForeign));
  const shown = visibleParties(viewer, all, concerning);
  const isShown = ({ about: { party } }: Declared) => party === undefined || shown.has(party);
  const parties = all.filter(({ fact }) => fact === 'party');
  // All declared parties of a kind share its role, so a placeholder without a law stands for the hidden ones.
  const placeholders = [...Map.groupBy(parties, ({ about }) => about.kind ?? '')].flatMap(([kind, same]) => {
    const first = same.find(isShown);
    if (first === undefined || same.every(isShown) || kind === TENANT) return [];
    return [{ ...first, about: { ...first.about, party: `another ${kind}` } }];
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
  const byOwner = parties
    .filter(
      ({ party, owner }) => owner === OPERATOR || (owner === TENANT && isOnlyTenant && !powerful.has(party)),
    )
    .map(({ party }) => party);
  const shown = new Set([
    ...[...partyKinds, viewer.id, viewer.name, ...byOwner],
    ...(viewer.others.has(own) ? [] : [own]),
    ...withPower(concerning),
  ]);
  for (const party of shown) shown.add(people.owner(party) ?? party);
  return shown;
}
