import { onKey } from '../handler.ts';
import { arnOf } from '../key.ts';
import { rotates } from '../rules/rotation.ts';

/** KMS API reference, "GetKeyRotationStatus". On-demand rotation is complete when its call returns. */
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
