/**
 * Determines whether key rotation can replace a KMS key's material after an attacker has stolen a copy of the
 * server.
 */

import { hasOnDemandRotationLeft, type KeyRecord } from '@lockholm/kms';
import { stolenBefore, type Theft } from '@lockholm/platform/auth/theft';

/** Whether `RotateKeyOnDemand` would replace the key's stolen material. */
export const canRotateStolenMaterial = (theft: Theft, key: KeyRecord): boolean =>
  key.manager === 'CUSTOMER' &&
  key.origin === 'AWS_KMS' &&
  key.keySpec === 'SYMMETRIC_DEFAULT' &&
  hasOnDemandRotationLeft(key) &&
  key.materials.some(({ state, created }) => state === 'CURRENT' && created < stolenBefore(theft));
