import type { SupportedRow } from '../key-material.ts';
import { rsaKeyPairPool } from './key-pair-pool.ts';

/**
 * Returns a fresh private key from the stock of pregenerated keys, as PKCS #8 in DER. The caller erases it.
 */
export const generateRsaKey = ({ size }: SupportedRow): Promise<Buffer> => rsaKeyPairPool.take(size);
