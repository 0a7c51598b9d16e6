import { joinChanges } from '@lockholm/platform/database/table';
import { invalidState } from '../errors.ts';
import { withoutDeletion } from '../lifecycle/deletion.ts';
import { withState } from '../lifecycle/imported-material.ts';
import { arnOf } from '../model/key.ts';
import { replaceKey } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';

/**
 * Cancels a scheduled deletion. The key becomes Disabled, or PendingImport if it lacks material. Source: KMS
 * API reference, "CancelKeyDeletion".
 */
export const cancelKeyDeletion = onKey('CancelKeyDeletion', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'pendingDeletion',
  readOnly: false,
  audit: ['KeyId'],
  async run(_input, call, key, { rows, timers }) {
    // The deletion is final once HSMs may have erased the material.
    if (key.value.isDeletionFinal) throw invalidState(`${arnOf(key.value)} is being deleted.`);
    const timer = await timers.cancelDestruction(rows, key.value, call.time);
    await call.commit(joinChanges(replaceKey(key, withState(withoutDeletion(key.value), 'Disabled')), timer));
    return { KeyId: arnOf(key.value) };
  },
});
