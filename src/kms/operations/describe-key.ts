import { onKey } from '../operation.ts';
import { keyMetadata } from './shared/key-metadata.ts';

/**
 * Returns a key's metadata. The key behind `alias/aws/<service>` is created on first use. Source: KMS API
 * reference, "DescribeKey".
 */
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
