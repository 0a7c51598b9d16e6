import { putKey } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';

/** Replaces a key's description. Source: KMS API reference, "UpdateKeyDescription". */
export const updateKeyDescription = onKey('UpdateKeyDescription', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'notPendingDeletion',
  readOnly: false,
  audit: ['KeyId', 'Description'],
  async run(input, call, key) {
    await call.commit(putKey(key, { description: input.Description }));
  },
});
