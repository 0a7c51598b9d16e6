import { randomBytes } from '@lockholm/base/crypto/random';
import { EngineError } from './protocol/messages.ts';

/** KMS API reference, "GenerateDataKey" and "GenerateRandom": 1 to 1,024 bytes. */
const MAX_RANDOM = 1024;

/** Returns `length` random bytes. Throws `refused` unless `length` is 1 to 1,024. */
export function generateRandom(length: number): Buffer {
  if (length < 1 || length > MAX_RANDOM)
    throw new EngineError('refused', `the length must be 1 to 1,024 bytes, but is ${length}`);
  return randomBytes(length);
}
