/**
 * Decrypts Shamir shares for unsealing the server. The seal stores each share encrypted to its holder's age
 * key.
 */
import { decryptWithIdentities } from '@lockholm/base/crypto/age';
import type { SealState } from '@lockholm/keys/seal/state';
import { Failure } from '../terminal/failure.ts';

/** The command for an age key that this file cannot use, such as one with a passphrase. */
export const WITH_AGE = 'lockholm seal share NAME | age --decrypt -i KEY-FILE | lockholm seal unseal';

/**
 * Returns the shares that the private keys in `identities` can decrypt. `path` names their file in messages.
 * Rejects with a Failure if the keys decrypt no share.
 */
export async function decryptShares(
  path: string,
  identities: string,
  { Slots }: SealState,
): Promise<readonly string[]> {
  if (!/^AGE-SECRET-KEY-/m.test(identities))
    throw new Failure(
      `${path} has no unencrypted private key from age-keygen. If it has a passphrase or needs a plugin, run: ${WITH_AGE}`,
    );
  const all = Slots.flatMap(({ Holders = [] }) => Holders);
  const shares = await Promise.all(all.map(({ Share }) => decryptWithIdentities(identities, Share)));
  const own = shares.filter((share) => share !== undefined);
  if (own.length === 0)
    throw new Failure(
      `${path} is not the key of a share holder of this seal. To see them: lockholm seal show`,
    );
  return own;
}

/** Returns the decrypted Shamir shares that the user has supplied to unseal the root key. */
export type FindShares = (state: SealState) => Promise<readonly string[]>;
