/** Facts about data keys that were returned in plaintext, and so are beyond the server's control. */

import { recorded, withBasis } from '../../../custody/basis.ts';
import type { Fact } from '../../../custody/facts.ts';
import type { KeyOutputs } from '../../platform/audit/views/key-outputs.ts';
import type { KeyHistory } from './key-history.ts';
import type { Sources } from './sources.ts';

/**
 * Counts the outputs of each KMS key from the journal. An S3 root has no events; its objects are counted in
 * the store.
 */
export async function keyOutputsOf(
  sources: Sources,
  keys: readonly KeyHistory[],
): Promise<ReadonlyMap<string, KeyOutputs>> {
  const counted = keys
    .filter(({ name }) => name !== undefined)
    .map(async ({ nameInFacts }) => [nameInFacts, await sources.keyOutputs(nameInFacts)] as const);
  return new Map(await Promise.all(counted));
}

/** Returns how many plaintext data keys each principal received from each key. */
export const dataKeyFacts = (keyOutputs: ReadonlyMap<string, KeyOutputs>): readonly Fact[] =>
  [...keyOutputs].flatMap(([key, { dataKeys }]) =>
    [...dataKeys].flatMap(([principal, n]) =>
      withBasis(recorded('journal'), { fact: 'handed', key, principal, n }),
    ),
  );
