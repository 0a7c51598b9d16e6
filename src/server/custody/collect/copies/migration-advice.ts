/** The advice on data that the source of a migration has had. */
import { type Fact, factsOfKind } from '../../../../custody/facts.ts';

export const NEW_DATA_KEYS =
  'Use a new key and new data keys for what applications encrypt themselves, because what was read stays read. New objects in S3 need no new key.';
export const NEW_OBJECTS =
  'Ask about a new object: the migration does not expose those, even in the same bucket and under the same key. What was read stays read.';

/** Recognises the sources by that advice, because a declaration can give them any kind. */
export const migrationSourcesIn = (facts: readonly Fact[]): readonly string[] =>
  factsOfKind(facts, 'unproven')
    .filter(({ settle }) => settle === NEW_DATA_KEYS || settle === NEW_OBJECTS)
    .map(({ party }) => party);
