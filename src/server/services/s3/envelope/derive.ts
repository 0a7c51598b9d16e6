/**
 * Key derivation (base/crypto/kdf.ts) for stored objects. Labels and contexts:
 * docs/internals/formats/stored-object.md.
 */
import { DERIVED_SIZE, deriveBlocks, type KdfLabel } from '../../../../base/crypto/kdf.ts';

export const KEY_SIZE = DERIVED_SIZE;

/** Returns `blocks` times 32 bytes, which the caller erases. */
export const derive = (key: Uint8Array, label: KdfLabel, context: Uint8Array, blocks = 1): Buffer =>
  deriveBlocks(key, label, context, blocks);
