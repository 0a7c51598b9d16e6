import { joinChanges } from '@lockholm/platform/database/table';
import { validationError } from '../errors.ts';
import { deletionTimer, WINDOW_DAYS, withScheduledDeletion } from '../lifecycle/deletion.ts';
import { arnOf } from '../model/key.ts';
import { replaceKey } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';

/**
 * Schedules a key's deletion after a waiting period. AWS's model allows 1 to 365 days, but the service
 * accepts only 7 to 30. For a primary key, the period begins when its last replica is deleted. Source: KMS
 * API reference, "ScheduleKeyDeletion".
 */
export const scheduleKeyDeletion = onKey('ScheduleKeyDeletion', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'notPendingDeletion',
  readOnly: false,
  conditions: { 'kms:ScheduleKeyDeletionPendingWindowInDays': 'PendingWindowInDays' },
  audit: ['KeyId', 'PendingWindowInDays'],
  async run(input, call, key, kms) {
    const days = input.PendingWindowInDays ?? WINDOW_DAYS.max;
    if (days < WINDOW_DAYS.min || days > WINDOW_DAYS.max)
      throw validationError(`PendingWindowInDays must be between ${WINDOW_DAYS.min} and ${WINDOW_DAYS.max}`);
    const scheduled = withScheduledDeletion(key.value, days, call.time);
    const { deletionDate } = scheduled;
    const response = {
      KeyId: arnOf(key.value),
      ...(deletionDate !== undefined && { DeletionDate: deletionDate }),
      KeyState: scheduled.state,
      PendingWindowInDays: days,
    };
    call.record.responseElements = {
      keyId: response.KeyId,
      keyState: response.KeyState,
      pendingWindowInDays: days,
      ...(deletionDate !== undefined && { deletionDate: new Date(deletionDate).toISOString() }),
    };
    await call.commit(joinChanges(replaceKey(key, scheduled), deletionTimer(scheduled, kms.timers)));
    return response;
  },
});
