/**
 * Adds the facts about files that are stored together. The rule is that a party that can read a place also
 * gets everything else that is stored there. For example, if the backups share a disk with a copy of the
 * *seal* (the file that protects the server's root key), whoever takes that disk can decrypt the backups.
 *
 * ../../sources/machines/colocated-files.ts observes the *containers* (the data folder, each backup's disk,
 * and the objects' bucket), and lists their *contents* by name. This file takes two steps:
 *
 * 1. It translates those names into the places that the subject's facts use.
 * 2. It makes every reader of a container a reader of its contents. The seal is an exception, which
 *    `sealCopyFacts` explains.
 */

import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { CLEAR, type Fact, type FactWithoutBasis, factsOfKind } from '@lockholm/custody-rules/facts';
import { backupName, DATA_FOLDER, hsmBackupName, hsmName, SEAL } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { FilesTogether, Machine } from '../../sources/index.ts';
import { HSM_FILES } from '../../sources/index.ts';
import { hasEnginesElsewhere } from '../shared/key-hosts.ts';
import type { BackupGroup } from '../shared/stored-secrets.ts';

const TOGETHER = 'files in one folder, on one disk or at one provider are taken together';

interface Context {
  /** The operator's declarations. */
  readonly people: People;
  readonly machine: Machine;
  /** The observed containers, each with the names of its contents. */
  readonly filesTogether: readonly FilesTogether[];
  /** The groups of equivalent backups. The facts have one place for each group. */
  readonly backupGroups: readonly BackupGroup[];
}

/**
 * Returns the additional facts. `facts` are the other facts about the subject, and MUST include all places
 * and their readers.
 */
export function filesTogetherFacts(context: Context, facts: readonly Fact[]): readonly Fact[] {
  const placesOf = createPlaceLookup(context, facts);
  const readers = Map.groupBy(factsOfKind(facts, 'reader'), ({ place }) => place);
  const readersOf = (place: string) => (readers.get(place) ?? []).map(({ party }) => party);
  const inheritReaders = (container: string, place: string): readonly FactWithoutBasis[] =>
    readersOf(container)
      .filter((party) => !readersOf(place).includes(party))
      .map((party) => ({ fact: 'reader', party, place }));

  const added: FactWithoutBasis[] = [];
  for (const [container, contents] of contentsByContainer(context.filesTogether, placesOf))
    for (const name of contents) {
      if (name === SEAL) added.push(...sealCopyFacts(context, facts, container));
      else added.push(...placesOf(name).flatMap((place) => inheritReaders(container, place)));
    }
  return withBasis(assumed(TOGETHER, 'files-together'), ...added);
}

/**
 * Maps an observed name to its places in the facts. A container's own place is first, followed by the places
 * inside it. The list is empty if the subject's facts have no such place.
 */
type PlaceLookup = (name: string) => readonly string[];

function createPlaceLookup({ machine, backupGroups }: Context, facts: readonly Fact[]): PlaceLookup {
  const places = factsOfKind(facts, 'place');
  const localPlacesStartingWith = (prefix: string) =>
    places
      .filter(({ place, host }) => host === machine.host && place.startsWith(prefix))
      .map(({ place }) => place);
  const groupOfBackup = new Map(
    backupGroups.flatMap(({ place, backups }) => backups.map(({ id }) => [backupName(id), place] as const)),
  );
  return (name) => {
    // One observed name stands for the files of all HSMs on this machine.
    if (name === HSM_FILES) return localPlacesStartingWith(hsmName(''));
    // The backups of this machine's HSMs are in the data folder.
    if (name === DATA_FOLDER) return [DATA_FOLDER, ...localPlacesStartingWith(hsmBackupName(''))];
    const place = groupOfBackup.get(name) ?? name;
    return places.some((each) => each.place === place) ? [place] : [];
  };
}

/**
 * Returns the names of the contents, by their container's place. The backups of one group share a place,
 * which gets the contents of all of them.
 */
function contentsByContainer(
  observed: readonly FilesTogether[],
  placesOf: PlaceLookup,
): ReadonlyMap<string, ReadonlySet<string>> {
  const contents = new Map<string, Set<string>>();
  for (const { place, has } of observed) {
    const [container] = placesOf(place);
    if (container === undefined) continue;
    for (const name of has) contents.getOrInsert(container, new Set()).add(name);
  }
  return contents;
}

/**
 * States that a container has an unprotected copy of the seal. Making its readers readers of the current
 * seal file would not be enough: that file may need a quorum, while an old copy still unseals by itself.
 *
 * Returns nothing if the seal is on a separate key host, or if the facts already have a seal in this place.
 */
function sealCopyFacts(
  { machine, people }: Context,
  facts: readonly Fact[],
  container: string,
): readonly FactWithoutBasis[] {
  if (hasEnginesElsewhere(machine, people)) return [];
  const isAlreadyStated = factsOfKind(facts, 'stored').some(
    ({ secret, place }) => secret === SEAL && place === container,
  );
  return isAlreadyStated ? [] : [{ fact: 'stored', secret: SEAL, place: container, under: CLEAR }];
}
