import { randomBytes } from '../../../base/crypto/random.ts';

/** Returns 32 random characters. Failed logins of other clients never delay a password of this length. */
export const randomPassword = (): string => randomBytes(16).toString('hex');
