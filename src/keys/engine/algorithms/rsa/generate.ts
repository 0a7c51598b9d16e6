import type { SupportedKeySpec } from '../key-material.ts';
import { rsaKeyPairPool } from './key-pair-pool.ts';

/**
 * Returns a fresh private key from the stock of pregenerated keys, as PKCS #8 in DER. The caller erases it.
 */
export const generateRsaKey = ({ size }: SupportedKeySpec): Promise<Buffer> => rsaKeyPairPool.take(size);
