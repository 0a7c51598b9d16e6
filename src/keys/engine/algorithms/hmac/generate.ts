import { randomBytes } from '../../../../base/crypto/random.ts';
import type { SupportedRow } from '../key-material.ts';

/** Generates a key as long as the hash output (RFC 2104, section 3). */
export const generateHmacKey = ({ size }: SupportedRow): Buffer => randomBytes(size / 8);
