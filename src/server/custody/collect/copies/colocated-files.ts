/**
 * Adds facts (inputs of the custody report's rules) for files that are stored together. A person or company
 * that can read a backup's disk, the data folder or a bucket also gets everything else that is there, such as
 * a copy of the seal. ../../sources/machines/colocated-files.ts detects what each such place contains.
 */

import { assumed, withBasis } from '../../../../custody/basis.ts';
import { CLEAR, type Fact, type FactWithoutBasis, factsOfKind } from '../../../../custody/facts.ts';
import { backupName, DATA_FOLDER, hsmBackupName, hsmName, SEAL } from '../../../../custody/names.ts';
import type { People } from '../../../../custody/people.ts';
import type { FilesTogether, Machine } from '../../sources/index.ts';
import { HSM_FILES } from '../../sources/index.ts';
import { hasEnginesElsewhere } from '../shared/key-hosts.ts';
import type { BackupGroup } from '../shared/stored-secrets.ts';

const TOGETHER = 'files in one folder, on one disk or at one provider are taken together';

interface Context {
  readonly people: People;
  readonly machine: Machine;
  readonly filesTogether: readonly FilesTogether[];
  readonly backupGroups: readonly BackupGroup[];
}

/**
 * Returns the additional facts. `facts` are the other facts about the evaluated data, and MUST include all
 * places and their readers.
 */
export function filesTogetherFacts(context: Context, facts: readonly Fact[]): readonly Fact[] {
  const { people, machine, filesTogether } = context;
  const placesOf = placeFinder(context, facts);
  const readers = Map.groupBy(factsOfKind(facts, 'reader'), ({ place }) => place);
  const readersOf = (place: string) => (readers.get(place) ?? []).map(({ party }) => party);
  // A copy of the seal is recorded as a secret in this place, instead of as access to the seal's own file,
  // because an old copy may have other ways to unseal than the current file.
  const isNewSeal = (place: string) =>
    !hasEnginesElsewhere(machine, people) &&
    !factsOfKind(facts, 'stored').some((fact) => fact.secret === SEAL && fact.place === place);
  const factsAbout = (outer: string, name: string): readonly FactWithoutBasis[] => {
    if (name === SEAL)
      return isNewSeal(outer) ? [{ fact: 'stored', secret: SEAL, place: outer, under: CLEAR }] : [];
    return placesOf(name).flatMap((place) =>
      readersOf(outer)
        .filter((party) => !readersOf(place).includes(party))
        .map((party) => ({ fact: 'reader', party, place }) as const),
    );
  };
  // Merge the entries by place, because equivalent backups are represented by one place.
  const byPlace = new Map<string, Set<string>>();
  for (const { place, has } of filesTogether)
    for (const outer of placesOf(place).slice(0, 1))
      for (const name of has) byPlace.getOrInsert(outer, new Set()).add(name);
  return withBasis(
    assumed(TOGETHER, 'files-together'),
    ...[...byPlace].flatMap(([outer, names]) => [...names].flatMap((name) => factsAbout(outer, name))),
  );
}

/**
 * Returns a function that maps a name to its places in the facts: its own place first, then the places inside
 * it.
 */
function placeFinder({ machine, backupGroups }: Context, facts: readonly Fact[]) {
  const places = factsOfKind(facts, 'place');
  const here = (prefix: string) =>
    places.flatMap(({ place, host }) => (host === machine.host && place.startsWith(prefix) ? place : []));
  const ofBackups = new Map(
    backupGroups.flatMap(({ place, backups }) => backups.map(({ id }) => [backupName(id), place] as const)),
  );
  return (name: string): readonly string[] => {
    if (name === HSM_FILES) return here(hsmName(''));
    if (name === DATA_FOLDER) return [DATA_FOLDER, ...here(hsmBackupName(''))];
    const place = ofBackups.get(name) ?? name;
    return places.some((each) => each.place === place) ? [place] : [];
  };
}
