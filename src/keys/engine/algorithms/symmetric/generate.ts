import { randomBytes } from '../../../../base/crypto/random.ts';
import type { SupportedRow } from '../key-material.ts';

/** Returns random bytes of the spec's size, which the caller erases. */
export const generateSymmetricKey = ({ size }: SupportedRow): Buffer => randomBytes(size / 8);
