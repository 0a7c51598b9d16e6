/**
 * Finds the past exposure of KMS key material that the server's engines hold (rule 22 in
 * docs/internals/custody-model.md): who could have copied the material, or its ciphertext. Each result is an
 * `ever` fact, an input of the custody report's rules, which names a secret, a party (a person, company or
 * role) and a period.
 */

import { DAY_MS } from '@lockholm/base/clock';
import type { Fact } from '@lockholm/custody-rules/facts';
import { encryptedCopyName, OBJECT_BUCKET } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { KnownBackup, Machine } from '../../sources/index.ts';
import { type AccessPeriod, exposures } from './exposures.ts';
import type { KeyHistory, MaterialHistory, StoragePeriod } from './key-history.ts';
import { keyHostsWith, wasOnServer } from './key-hosts.ts';

export interface ExposureContext {
  readonly accessPeriods: readonly AccessPeriod[];
  readonly machine: Machine;
  readonly people: People;
  readonly backups: readonly KnownBackup[];
}

/**
 * Returns the `ever` facts of a material. The parties with access to each machine that had the root key could
 * copy the material. Readers of the database and of backups could copy only its ciphertext, which counts if
 * they or their government can also get the seal. If the server uses a key host, the parties with access to
 * the server count only as such readers.
 */
export function engineExposures(
  context: ExposureContext,
  key: KeyHistory,
  material: MaterialHistory,
): readonly Fact[] {
  const { accessPeriods, backups } = context;
  const periods = material.storagePeriods.map((period) => untilBackupsExpire(period, backups));
  const isOnServer = wasOnServer(context, key, material);
  const end = Math.max(...periods.map((period) => period.end?.time ?? Infinity));
  const hosts = keyHostsWith(context.machine, key, material).filter(({ admitted }) => admitted <= end);
  const inMemory = ({ server, keyHosts }: AccessPeriod) => [
    ...(isOnServer ? server.memory : []),
    ...hosts.flatMap(({ host }) => keyHosts.get(host)?.memory ?? []),
  ];
  const backupHolders = backups
    .filter((backup) => material.storagePeriods.some((period) => overlapsBackup(period, backup)))
    .flatMap(({ holders = [] }) => holders);
  const encrypted = (period: AccessPeriod) =>
    [...readersOfStorage(context, period), ...backupHolders].filter(
      (party) => !inMemory(period).includes(party),
    );
  return [
    ...exposures(material.id, periods, accessPeriods, inMemory),
    ...exposures(encryptedCopyName(material.id), periods, accessPeriods, encrypted),
  ];
}

/**
 * Returns the parties that could read the database or its backups in an access period, a span of time in
 * which the operator's declarations did not change.
 */
export const readersOfStorage = (
  { backups }: ExposureContext,
  { server, people, storageProviders }: AccessPeriod,
): readonly string[] => [
  ...server.disks,
  ...people.each('reader').flatMap(({ party, place }) => (place === OBJECT_BUCKET ? [] : party)),
  ...(['bucket', 'database'] as const)
    .filter((location) => backups.some(({ where }) => where === location))
    .flatMap((location) => storageProviders[location]),
];

/**
 * Whether the storage period overlaps the writing of the backup. An unknown completion time counts as
 * unbounded.
 */
export const overlapsBackup = ({ begin, end }: StoragePeriod, { created, completed }: KnownBackup): boolean =>
  begin.time <= (completed ?? Number.POSITIVE_INFINITY) && (end === undefined || end.time >= created);

/** Extends a storage period that has ended to the last time at which a backup could have had the material. */
export function untilBackupsExpire(period: StoragePeriod, backups: readonly KnownBackup[]): StoragePeriod {
  const { begin, end } = period;
  if (end === undefined) return period;
  const expiries = backups.map((backup) => {
    if (overlapsBackup(period, backup)) return backup.deleted?.time ?? Infinity;
    // A backup with a retention period may have had the material, and pruned it since. Add a day, because
    // whole days are pruned.
    return backup.days === undefined ? 0 : end.time + (backup.days + 1) * DAY_MS;
  });
  const time = expiries.reduce((latest, each) => Math.max(latest, each), end.time);
  return time === Infinity ? { begin } : { begin, end: { ...end, time } };
}
