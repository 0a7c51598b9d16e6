/**
 * Describes the providers of external object storage that have held the content of S3 objects, as facts
 * (inputs) for the custody report's rules. The content is encrypted, and no key is stored with it.
 */

import { assumed, recorded, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact, FactWithoutBasis } from '@lockholm/custody-rules/facts';
import { OBJECT_BUCKET } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { contentProviderTable } from '@lockholm/s3';
import type { Note } from '../shared/notes.ts';
import type { BackupGroup } from '../shared/stored-secrets.ts';

export interface ContentProvider {
  readonly endpoint: string;
  /** Milliseconds since the epoch. */
  readonly since: number;
}

const KIND = 'bucket-provider';

/** Returns all providers, including those from which the content has since been moved. */
export const listContentProviders = async (rows: Rows): Promise<readonly ContentProvider[]> =>
  Array.fromAsync(scanAll(rows, contentProviderTable, ''), ({ id, value }) => ({
    endpoint: id,
    since: value.since,
  }));

/**
 * Returns the facts about the external bucket and its providers. The bucket never expires and its content is
 * never marked as destroyed, because a provider may keep anything that it has received.
 */
export function contentProviderFacts(
  providers: readonly ContentProvider[],
  people: People,
  backups: readonly BackupGroup[],
): readonly Fact[] {
  if (providers.length === 0) return [];
  return [
    ...(people.isDeclared(KIND)
      ? []
      : withBasis(assumed('somebody runs the store'), {
          fact: 'party',
          party: KIND,
          kind: KIND,
          owner: KIND,
        })),
    ...withBasis(
      recorded('store'),
      { fact: 'place', place: OBJECT_BUCKET, kind: 'bucket' },
      ...people.of(KIND).map((party): FactWithoutBasis => ({ fact: 'reader', party, place: OBJECT_BUCKET })),
    ),
    ...sharedProviderFacts(people, backups),
  ];
}

/**
 * Assumes that one provider has both the objects and the backups, unless the operator has declared both
 * providers. Different addresses do not prove different companies.
 */
function sharedProviderFacts(people: People, backups: readonly BackupGroup[]): readonly Fact[] {
  if (people.isDeclared(KIND) && people.isDeclared('backup-provider')) return [];
  const inBuckets = backups.filter(({ backups: [first] }) => first?.where === 'bucket');
  return withBasis(
    assumed('one provider has the bucket of the objects and that of the backup'),
    ...inBuckets.flatMap(({ place }) =>
      people.of(KIND).map((party): FactWithoutBasis => ({ fact: 'reader', party, place })),
    ),
  );
}

/**
 * Returns a note on what each provider learns. A tenant is not shown the address of the operator's object
 * storage.
 */
export const contentProviderNotes = (
  providers: readonly ContentProvider[],
  isTenant: boolean,
): readonly Note[] =>
  providers.map(({ endpoint, since }) => ({
    kind: 'content-provider',
    endpoint: isTenant ? undefined : endpoint,
    since,
  }));
