/** The form in which operator operations return a new access key. */

import { accessKeyId, structure, type ValueOf } from '../../../base/aws/operator-shapes.ts';
import type { NewAccessKey } from '../../platform/auth/access-keys.ts';

/** A new access key in the response that creates it. This is the only time that its secret is revealed. */
export const accessKeySecret = structure({
  AccessKeyId: accessKeyId,
  SecretAccessKey: { type: 'string', sensitive: true },
});
export type AccessKeySecret = ValueOf<typeof accessKeySecret>;

/** Converts a new access key, including its secret, to its form in a response. */
export const secretOf = (key: NewAccessKey): AccessKeySecret => ({
  AccessKeyId: key.accessKeyId,
  SecretAccessKey: key.secret,
});
