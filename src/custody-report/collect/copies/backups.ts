/**
 * Describes the server's backups for the custody report: where each is, who can read it, and which secrets it
 * contains. The result is a list of facts, the input of the report's rules, in which a backup is a storage
 * "place". Equivalent backups form one place, so a year of daily backups yields only a few places, with the
 * same answers.
 */

import { assumed, enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact, FactWithoutBasis } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  backupName,
  COMMAND,
  DATABASE,
  domainKeyName,
  OFF_SITE_BACKUP,
  UNENCRYPTED,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { KnownBackup, Machine } from '../../sources/index.ts';
import { backupExists } from '../../sources/index.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import { overlapsBackup } from '../shared/material-exposures.ts';
import type { BackupGroup } from '../shared/stored-secrets.ts';
import { type StoredSecret, storedIn } from '../shared/stored-secrets.ts';

/**
 * Groups the existing backups by content and location. A backup that the operator has named in a declaration
 * gets its own group.
 */
export function groupBackups(
  backups: readonly KnownBackup[],
  secrets: readonly StoredSecret[],
  people: People,
): readonly BackupGroup[] {
  const declared = new Set([
    backupName(OFF_SITE_BACKUP),
    ...people.each('place').map(({ place }) => place),
    ...people.each('reader').map(({ place }) => place),
  ]);
  const heldBy = (backup: KnownBackup) =>
    secrets.filter(({ periods }) => periods.some((period) => overlapsBackup(period, backup)));
  const groups = Map.groupBy(backups.filter(backupExists), (backup) => {
    const apart = declared.has(backupName(backup.id)) ? backup.id : '';
    return JSON.stringify([heldBy(backup).map(({ name }) => name), backup.domainKeys, backup.where, apart]);
  });
  return [...groups.values()].flatMap((alike, index) => {
    const [first] = alike;
    if (first === undefined) return [];
    if (first.kind === 'database') return [{ place: DATABASE, backups: alike, secrets: heldBy(first) }];
    const isDeclared = declared.has(backupName(first.id));
    // Leave the backup's id out of the name. Keys of different ages are in different backups, but should get
    // equal facts, so that they can share one evaluation.
    const place = isDeclared ? backupName(first.id) : `${placeNames[first.where]} (${index + 1})`;
    return [{ place, backups: alike, secrets: heldBy(first) }];
  });
}

const placeNames: Readonly<Record<KnownBackup['where'], string>> = {
  machine: 'backups on the machine',
  moved: 'backups that were moved',
  bucket: 'backups in a bucket',
  database: DATABASE,
};

/** Returns the location, the readers and the contents of each group of backups. */
export const backupFacts = (
  groups: readonly BackupGroup[],
  people: People,
  machine: Machine,
): readonly Fact[] => groups.flatMap((group) => [...placeFacts(group, people, machine), ...contents(group)]);

function placeFacts(
  { place, backups: [first] }: BackupGroup,
  people: People,
  machine: Machine,
): readonly Fact[] {
  if (first === undefined) return [];
  const here = first.where === 'moved' || first.where === 'bucket' ? {} : { host: machine.host };
  // A declared location replaces the original location only if the backup was moved. Otherwise both locations
  // count.
  const isElsewhere = first.where === 'moved' && people.each('place').some((known) => known.place === place);
  const reader = (party: string): FactWithoutBasis => ({ fact: 'reader', party, place });
  return [
    ...(isElsewhere ? [] : withBasis(recorded('journal'), { fact: 'place', place, kind: 'backup', ...here })),
    ...(first.holders === undefined
      ? people.serversUser.flatMap((party) =>
          withBasis(enforced('the server, whose user account writes it', machine.host), reader(party)),
        )
      : withBasis(recorded('store'), ...first.holders.map(reader))),
    ...withBasis(assumed('whoever takes a backup reads it'), reader('attacker-with-backup')),
    ...(first.where === 'bucket' || first.where === 'database'
      ? providerFacts(place, providers[first.where], people)
      : []),
  ];
}

const providers = {
  bucket: { kind: 'backup-provider', because: 'the provider of a bucket keeps whatever it ever saw' },
  database: {
    kind: 'database-provider',
    because: 'whoever administers the database reads it and its history',
  },
} as const;

const providerFacts = (
  place: string,
  { kind, because }: (typeof providers)[keyof typeof providers],
  people: People,
): readonly Fact[] =>
  withBasis(
    assumed(because),
    ...(people.isDeclared(kind) ? [] : [{ fact: 'party', party: kind, kind, owner: kind } as const]),
    ...people.of(kind).map((party): FactWithoutBasis => ({ fact: 'reader', party, place })),
  );

function contents({ place, backups: [first], secrets }: BackupGroup): readonly Fact[] {
  const ids = first?.domainKeys ?? [];
  const all = [
    ...ids.map((id) => ({ kind: 'domain-key', name: domainKeyName(id) }) as const),
    ...secrets.filter(({ name }) => name !== UNENCRYPTED),
  ];
  return withBasis(recorded('journal'), ...all.flatMap((secret) => storedIn(place, ids, secret)));
}

/**
 * Returns the facts that let staff use keys from a backup, even destroyed ones: staff can restore the backup,
 * start a server on it with the local seal, and create an access key.
 */
export function restoringFacts(
  groups: readonly BackupGroup[],
  keys: readonly KeyHistory[],
  people: People,
  { host, seal }: Machine,
): readonly Fact[] {
  if (!seal.isThere) return [];
  const found = new Set(
    groups.flatMap(({ backups: [first], secrets }) =>
      first?.where === 'moved' ? [] : secrets.map(({ name }) => name),
    ),
  );
  const restorable = keys.filter(({ materials }) => materials.some(({ id }) => found.has(id)));
  return withBasis(
    enforced('the command, which restores a backup that is here', host),
    ...people.of('staff').map((party): FactWithoutBasis => ({ fact: 'holder', party, secret: COMMAND })),
    ...restorable.map(
      (key): FactWithoutBasis => ({
        fact: 'accepts',
        process: API_PROCESS,
        credential: COMMAND,
        key: key.nameInFacts,
        for: 'use',
      }),
    ),
  );
}
