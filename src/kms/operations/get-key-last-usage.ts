import { onKey } from '../handler.ts';
import { arnOf } from '../key.ts';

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
    const { last, trackingStart } = await kms.lastUsage(arnOf(key));
    return {
      KeyId: key.id,
      KeyCreationDate: key.created,
      TrackingStartDate: trackingStart,
      KeyLastUsage:
        // Ignore uses from before the key was created. They belong to an earlier replica in this Region,
        // which had the same ARN.
        last === undefined || last.time < key.created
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
