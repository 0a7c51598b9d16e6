import { joinChanges } from '@lockholm/platform/database/table';
import { isReplica } from '../lifecycle/related-keys.ts';
import { putKey } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';

/**
 * Enables a key. A rotation that became due while the key was disabled happens at once. Source: KMS API
 * reference, "EnableKey".
 */
export const enableKey = onKey('EnableKey', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'enabledOrDisabled',
  readOnly: false,
  audit: ['KeyId'],
  async run(_input, call, key, kms) {
    const { state, rotation } = key.value;
    if (state === 'Enabled') return;
    const overdue = rotation.enabled && rotation.next <= call.time && !isReplica(key.value);
    const timer = overdue ? kms.timers.rotateAt(key.value, call.time) : {};
    await call.commit(joinChanges(putKey(key, { state: 'Enabled' }), timer));
  },
});
