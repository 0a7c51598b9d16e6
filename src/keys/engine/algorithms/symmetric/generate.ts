import { randomBytes } from '@lockholm/base/crypto/random';
import type { SupportedKeySpec } from '../key-material.ts';

/** Returns random bytes of the spec's size, which the caller erases. */
export const generateSymmetricKey = ({ size }: SupportedKeySpec): Buffer => randomBytes(size / 8);
