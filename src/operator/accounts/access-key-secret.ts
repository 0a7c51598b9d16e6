/** The form in which operator operations return a new access key. */

import { accessKeyId, structure, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import type { NewAccessKey } from '@lockholm/platform/auth/access-keys';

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
