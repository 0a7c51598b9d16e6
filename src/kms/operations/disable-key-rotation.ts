import { joinChanges } from '@lockholm/platform/database/table';
import { replaceWithRelatedKeys } from '../lifecycle/related-keys.ts';
import { onKey } from '../operation.ts';

/**
 * Turns off automatic rotation. It also succeeds for keys that cannot rotate. Source: KMS API reference,
 * "DisableKeyRotation".
 */
export const disableKeyRotation = onKey('DisableKeyRotation', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['AWS_KMS'],
  state: 'enabled',
  primaryOnly: true,
  readOnly: false,
  audit: ['KeyId'],
  async run(_input, call, key, kms) {
    if (!key.value.rotation.enabled) return;
    const rotation = { ...key.value.rotation, enabled: false };
    const timer = await kms.timers.cancelRotation(kms.rows, key.value, call.time);
    await call.commit(joinChanges(await replaceWithRelatedKeys(key, { rotation }, kms), timer));
  },
});
