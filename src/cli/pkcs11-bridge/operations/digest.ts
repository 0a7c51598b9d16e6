import { createHash } from 'node:crypto';
import { type Hash, hashes } from '@lockholm/keys/hsm/protocol/mechanisms';
import { EMPTY } from '../rpc/values.ts';
import type { Operation } from './operation.ts';

/** Returns a PKCS #11 digest operation. A digest needs no key, so the bridge computes it without an HSM. */
export function createDigest(name: Hash): Operation {
  const hash = createHash(name);
  return {
    heldBytes: 0,
    outputSize: (_, isLast) => (isLast ? hashes[name].size : 0),
    async update(data) {
      hash.update(data);
      return EMPTY;
    },
    finish: async (data) => hash.copy().update(data).digest(),
  };
}
