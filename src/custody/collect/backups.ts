/**
 * Models server backups as places. Equivalent backups form one place, so a year of daily backups yields only a few
 * places and the same verdicts.
 */

import { assumed, enforced, recorded, withBasis } from '../basis.ts';
import type { Fact, FactWithoutBasis } from '../facts.ts';
import type { Account } from './credentials.ts';
import type { KeyHistory, StoragePeriod } from './key-history.ts';
import { backupName, COMMAND, credentialName, domainKeyName, FRONT, SEAL } from './names.ts';
import type { People } from './people.ts';
import type { KnownBackup, Machine } from './sources.ts';

/** Whether the storage period overlaps the writing of the backup. An unknown completion time counts as unbounded. */
const overlapsBackup = ({ begin, end }: StoragePeriod, { created, completed }: KnownBackup): boolean =>
  begin.time <= (completed ?? Number.POSITIVE_INFINITY) && (end === undefined || end.time >= created);

export interface BackupGroup {
  readonly place: string;
  readonly backups: readonly KnownBackup[];
  readonly secrets: readonly string[];
}

/**
 * Groups the existing backups by content and location. A backup that a declaration names gets its own group. `more`
 * lists further stored secrets, each with the time since which it has been stored.
 */
export function groupBackups(
  backups: readonly KnownBackup[],
  keys: readonly KeyHistory[],
  accounts: readonly Account[],
  people: People,
  more: readonly { readonly secret: string; readonly since: number }[],
): readonly BackupGroup[] {
  const declared = new Set([
    ...people.each('place').map(({ place }) => place),
    ...people.each('reader').map(({ place }) => place),
  ]);
  const groups = Map.groupBy(backups.filter(backupExists), (backup) => {
    const apart = declared.has(backupName(backup.id)) ? backup.id : '';
    return JSON.stringify([secretsIn(backup, keys, accounts, more), backup.domainKeys, backup.where, apart]);
  });
  return [...groups.values()].flatMap((alike, index) => {
    const [first] = alike;
    if (first === undefined) return [];
    const isDeclared = declared.has(backupName(first.id));
    // The name has no backup id, so that keys of different ages, which are in different backups, get equal facts.
    const place = isDeclared ? backupName(first.id) : `${placeNames[first.where]} (${index + 1})`;
    return [{ place, backups: alike, secrets: secretsIn(first, keys, accounts, more) }];
  });
}

const placeNames: Readonly<Record<KnownBackup['where'], string>> = {
  'data disk': 'backups on the disk of the data',
  'other disk': 'backups on another disk',
  moved: 'backups that were moved',
};

/** Whether a backup counts as existing. One that was declared gone still does if it is found at its original path. */
export const backupExists = ({ deleted, where }: KnownBackup): boolean =>
  deleted === undefined || (deleted.how === 'declared' && where !== 'moved');

function secretsIn(
  backup: KnownBackup,
  keys: readonly KeyHistory[],
  accounts: readonly Account[],
  more: readonly { readonly secret: string; readonly since: number }[],
): readonly string[] {
  const end = backup.completed ?? Number.POSITIVE_INFINITY;
  return [
    ...keys
      .flatMap(({ materials }) => materials)
      .filter(({ storagePeriods }) => storagePeriods.some((period) => overlapsBackup(period, backup)))
      .map(({ id }) => id),
    ...accounts
      .filter(({ credentials }) => credentials.some(({ created }) => created <= end))
      .map(({ id }) => credentialName(id)),
    ...more.filter(({ since }) => since <= end).map(({ secret }) => secret),
  ];
}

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
  const here = first.where === 'moved' ? {} : { host: machine.host };
  // A declared location replaces the original one only if the backup was moved. Otherwise both count.
  const isElsewhere = first.where === 'moved' && people.each('place').some((known) => known.place === place);
  const reader = (party: string): FactWithoutBasis => ({ fact: 'reader', party, place });
  return [
    ...(isElsewhere ? [] : withBasis(recorded('journal'), { fact: 'place', place, kind: 'backup', ...here })),
    ...people.serversUser.flatMap((party) =>
      withBasis(enforced('the server, whose user account writes it', machine.host), reader(party)),
    ),
    ...withBasis(assumed('whoever takes a backup reads it'), reader('thief-of-backup')),
    ...(first.where === 'data disk'
      ? withBasis(assumed('the backup lies on the disk of the data folder'), reader('thief-of-disk'))
      : []),
  ];
}

function contents({ place, backups: [first], secrets }: BackupGroup): readonly Fact[] {
  if (first === undefined) return [];
  const keys = first.domainKeys.map(domainKeyName);
  const stored = (secret: string, under: string): FactWithoutBasis => ({
    fact: 'stored',
    secret,
    place,
    under,
  });
  return withBasis(
    recorded('journal'),
    ...keys.map((key) => stored(key, SEAL)),
    ...secrets.flatMap((secret) => keys.map((key) => stored(secret, key))),
  );
}

/**
 * Returns the facts that let staff use keys from a backup, even destroyed ones: staff can restore the backup, start a
 * server on it with the local seal, and create an access key.
 */
export function restoringFacts(
  groups: readonly BackupGroup[],
  keys: readonly KeyHistory[],
  people: People,
  { host, seal }: Machine,
): readonly Fact[] {
  if (!seal.isThere) return [];
  const found = new Set(
    groups.flatMap(({ backups: [first], secrets }) => (first?.where === 'moved' ? [] : secrets)),
  );
  const restorable = keys.filter(({ materials }) => materials.some(({ id }) => found.has(id)));
  return withBasis(
    enforced('the command, which restores a backup that is here', host),
    ...people.of('staff').map((party): FactWithoutBasis => ({ fact: 'keeper', party, secret: COMMAND })),
    ...restorable.map(
      (key): FactWithoutBasis => ({
        fact: 'accepts',
        process: FRONT,
        credential: COMMAND,
        key: key.nameInFacts,
        for: 'use',
      }),
    ),
  );
}
