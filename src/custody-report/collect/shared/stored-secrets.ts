/** The secrets that the server's database stores, and the groups of backups that contain them. */

import type { FactWithoutBasis } from '@lockholm/custody-rules/facts';
import { domainKeyName, SEAL } from '@lockholm/custody-rules/names';
import type { KnownBackup } from '../../sources/index.ts';
import { type TrackedKind, trackedSecrets } from '../../sources/index.ts';
import type { StoragePeriod } from './key-history.ts';

export interface StoredSecret {
  readonly kind: TrackedKind;
  readonly name: string;
  /** The periods in which the database had a value of the secret that is still valid. */
  readonly periods: readonly StoragePeriod[];
}

/** Returns the `stored` facts of a secret in a database or backup that has these domain keys. */
export const storedIn = (
  place: string,
  domainKeys: readonly number[],
  { kind, name }: Pick<StoredSecret, 'kind' | 'name'>,
): readonly FactWithoutBasis[] =>
  (trackedSecrets[kind].openedBy === 'seal' ? [SEAL] : domainKeys.map(domainKeyName)).map((under) => ({
    fact: 'stored',
    secret: name,
    place,
    under,
  }));

export interface BackupGroup {
  readonly place: string;
  readonly backups: readonly KnownBackup[];
  readonly secrets: readonly StoredSecret[];
}
