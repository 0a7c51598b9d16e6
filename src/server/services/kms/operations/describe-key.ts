import { onKey } from '../handler.ts';
import { keyMetadata } from '../responses/key-metadata.ts';

/** KMS API reference, "DescribeKey". Creates the key behind `alias/aws/<service>` on first use. */
export const describeKey = onKey('DescribeKey', {
  key: 'KeyId',
  forms: 'any',
  state: 'any',
  readOnly: true,
  audit: ['KeyId'],
  run(_input, call, key) {
    return { KeyMetadata: keyMetadata(key, call.time) };
  },
});
