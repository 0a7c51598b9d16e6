/**
 * The table of functions that generate and import key material for each family of key specs, such as RSA or
 * HMAC. Omitting a supported family is a compile error.
 */
import type { SupportedFamily } from '@lockholm/base/aws/key-specs';
import { generateEccKey } from './ecc/generate.ts';
import { importEccKey } from './ecc/import.ts';
import { generateHmacKey } from './hmac/generate.ts';
import { importHmacKey } from './hmac/import.ts';
import type { SupportedKeySpec } from './key-material.ts';
import { generateMlDsaKey } from './ml-dsa/generate.ts';
import { generateMlKemKey } from './ml-kem/generate.ts';
import { generateRsaKey } from './rsa/generate.ts';
import { importRsaKey } from './rsa/import.ts';
import { generateSymmetricKey } from './symmetric/generate.ts';
import { importSymmetricKey } from './symmetric/import.ts';

interface Family {
  /** Generates key material, which the caller erases. */
  generate(spec: SupportedKeySpec): Buffer | Promise<Buffer>;
  /**
   * Converts unwrapped bytes to the stored form, or returns undefined if they are not a key of this spec. The
   * caller erases input and result. Absent if the family does not support import.
   */
  import?(material: Buffer, spec: SupportedKeySpec): Buffer | undefined;
}

export const families: Readonly<Record<SupportedFamily, Family>> = {
  symmetric: { generate: generateSymmetricKey, import: importSymmetricKey },
  hmac: { generate: generateHmacKey, import: importHmacKey },
  rsa: { generate: generateRsaKey, import: importRsaKey },
  ecc: { generate: generateEccKey, import: importEccKey },
  'ml-dsa': { generate: generateMlDsaKey },
  'ml-kem': { generate: generateMlKemKey },
};
