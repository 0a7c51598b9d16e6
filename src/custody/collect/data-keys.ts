/** Facts about data keys that were returned in plaintext, and so are beyond the server's control. */
import type { KeyOutputs } from '../../platform/audit/views/key-outputs.ts';
import { recorded, withBasis } from '../basis.ts';
import type { Fact } from '../facts.ts';

/** Returns how many plaintext data keys each principal received from each key. */
export const dataKeyFacts = (keyOutputs: ReadonlyMap<string, KeyOutputs>): readonly Fact[] =>
  [...keyOutputs].flatMap(([key, { dataKeys }]) =>
    [...dataKeys].flatMap(([principal, n]) =>
      withBasis(recorded('journal'), { fact: 'handed', key, principal, n }),
    ),
  );
