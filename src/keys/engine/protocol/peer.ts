/**
 * The messages between the two engine processes, over a socket pair of their own. Only these messages contain
 * the root key. Either end may send first. `taken` acknowledges the other two messages, and repeats their
 * request id.
 *
 * The *domain state* is the encrypted set of the server's internal keys, and its *epoch* is its version
 * number.
 */
import { bytes, struct, u64 } from '@lockholm/base/wire/codec';

export const peerMessages = {
  /**
   * The first message from an engine that holds the root key. `blob` is the current domain state, or empty.
   */
  unseal: { code: 200, body: struct({ rootKey: bytes, blob: bytes }) },
  /** A domain state of a later epoch, from the engine that does the slow operations. */
  domain: { code: 201, body: struct({ blob: bytes }) },
  /** `epoch` is the sender's current epoch, or 0 if it has no domain state. */
  taken: { code: 202, body: struct({ epoch: u64 }) },
} as const;
