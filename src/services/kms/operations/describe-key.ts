import type { DescribeKeyRequest, DescribeKeyResponse } from '../../../core/shapes/kms.ts';
import { onKey } from '../handler.ts';
import { keyMetadata } from '../responses/key-metadata.ts';

/** KMS API reference, "DescribeKey". Creates the key behind `alias/aws/<service>` on first use. */
export const describeKey = onKey<DescribeKeyRequest, DescribeKeyResponse>({
  key: 'KeyId',
  forms: 'any',
  state: 'any',
  action: 'kms:DescribeKey',
  readOnly: true,
  audit: ['KeyId'],
  run(_input, call, key) {
    return { KeyMetadata: keyMetadata(key, call.time) };
  },
});
