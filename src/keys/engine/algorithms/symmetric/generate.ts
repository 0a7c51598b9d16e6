import { randomBytes } from '../../../../base/crypto/random.ts';
import type { SupportedKeySpec } from '../key-material.ts';

/** Returns random bytes of the spec's size, which the caller erases. */
export const generateSymmetricKey = ({ size }: SupportedKeySpec): Buffer => randomBytes(size / 8);
