import { joinChanges } from '@lockholm/platform/database/table';
import { replaceWithRelatedKeys } from '../lifecycle/related-keys.ts';
import { DEFAULT_ROTATION_DAYS, rotationDue } from '../lifecycle/rotation.ts';
import { onKey } from '../operation.ts';

/**
 * Turns on automatic rotation. Each call sets the rotation period and restarts it. Source: KMS API reference,
 * "EnableKeyRotation".
 */
export const enableKeyRotation = onKey('EnableKeyRotation', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['AWS_KMS'],
  state: 'enabled',
  primaryOnly: true,
  rotates: true,
  readOnly: false,
  conditions: { 'kms:RotationPeriodInDays': 'RotationPeriodInDays' },
  audit: ['KeyId', 'RotationPeriodInDays'],
  async run(input, call, key, kms) {
    const periodInDays = input.RotationPeriodInDays ?? DEFAULT_ROTATION_DAYS;
    const next = rotationDue(call.time, periodInDays);
    const rotation = { enabled: true, periodInDays, next };
    await call.commit(
      joinChanges(
        await replaceWithRelatedKeys(key, { rotation }, kms),
        await kms.timers.cancelRotation(kms.rows, key.value, call.time),
        kms.timers.rotateAt(key.value, next),
      ),
    );
  },
});
