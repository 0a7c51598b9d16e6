/**
 * Lets a client find out that its pre-shared key has ended for good.
 *
 * The host refuses a revoked key just like a suspended one, or one that it has not received since a restart.
 * A client whose credentials were deleted cannot ask the API, and would wait forever. So the host keeps a
 * second key for each ended one, which completes a TLS handshake but opens nothing. Only a peer that has had
 * the original key can derive it, so no one on the network can make a client give up.
 */
import { deriveBlocks } from '@lockholm/base/crypto/kdf';

export interface Credentials {
  readonly identity: string;
  readonly psk: Buffer;
}

/** Returns the credentials that the host accepts only once the given ones have ended. */
export const endProofOf = ({ identity, psk }: Credentials): Credentials => ({
  // No holder's identity has a slash.
  identity: `${identity}/ended`,
  psk: deriveBlocks(psk, 'lockholm/volume-key-ended/1', Buffer.from(identity), 1),
});
