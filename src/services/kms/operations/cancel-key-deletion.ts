import { replaceKey } from '../change.ts';
import { invalidState } from '../errors.ts';
import { onKey } from '../handler.ts';
import { arnOf } from '../key.ts';
import { withoutDeletion } from '../rules/deletion.ts';
import { withState } from '../rules/imported-material.ts';

/** KMS API reference, "CancelKeyDeletion". The key becomes Disabled, or PendingImport if it lacks material. */
export const cancelKeyDeletion = onKey('CancelKeyDeletion', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'pendingDeletion',
  readOnly: false,
  audit: ['KeyId'],
  async run(_input, call, key) {
    if (key.value.isDeletionFinal) throw invalidState(`${arnOf(key.value)} is being deleted.`);
    await call.commit(replaceKey(key, withState(withoutDeletion(key.value), 'Disabled')));
    return { KeyId: arnOf(key.value) };
  },
});
