import { findLastUse } from '../model/last-use.ts';
import { onKey } from '../operation.ts';

/**
 * Returns the key's last successful cryptographic operation, according to the audit log. Source: KMS API
 * reference, "GetKeyLastUsage".
 */
export const getKeyLastUsage = onKey('GetKeyLastUsage', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: true,
  audit: ['KeyId'],
  async run(_input, _call, { value: key }, kms) {
    const { last, trackingStart } = await findLastUse(key, kms);
    return {
      KeyId: key.id,
      KeyCreationDate: key.created,
      TrackingStartDate: trackingStart,
      KeyLastUsage:
        last === undefined
          ? {}
          : {
              Operation: last.operation,
              Timestamp: last.time,
              CloudTrailEventId: last.eventId,
              KmsRequestId: last.requestId,
            },
    };
  },
});
