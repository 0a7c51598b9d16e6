import { rotates } from '../lifecycle/rotation.ts';
import { arnOf } from '../model/key.ts';
import { onKey } from '../operation.ts';

/**
 * Returns the automatic rotation settings of a key. It never reports an on-demand rotation in progress,
 * because those complete within their call. Source: KMS API reference, "GetKeyRotationStatus".
 */
export const getKeyRotationStatus = onKey('GetKeyRotationStatus', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['AWS_KMS'],
  state: 'any',
  readOnly: true,
  audit: ['KeyId'],
  run(_input, _call, { value: key }) {
    const status = { KeyId: arnOf(key), KeyRotationEnabled: rotates(key) };
    if (!status.KeyRotationEnabled) return status;
    const { periodInDays, next } = key.rotation;
    return { ...status, RotationPeriodInDays: periodInDays, NextRotationDate: next };
  },
});
