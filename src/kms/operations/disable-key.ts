import { putKey } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';

/** Disables a key, so that cryptographic operations refuse it. Source: KMS API reference, "DisableKey". */
export const disableKey = onKey('DisableKey', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'enabledOrDisabled',
  readOnly: false,
  audit: ['KeyId'],
  async run(_input, call, key) {
    if (key.value.state !== 'Disabled') await call.commit(putKey(key, { state: 'Disabled' }));
  },
});
