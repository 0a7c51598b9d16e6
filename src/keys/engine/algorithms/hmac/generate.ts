import { randomBytes } from '@lockholm/base/crypto/random';
import type { SupportedKeySpec } from '../key-material.ts';

/** Generates a key as long as the hash output (RFC 2104, section 3). */
export const generateHmacKey = ({ size }: SupportedKeySpec): Buffer => randomBytes(size / 8);
