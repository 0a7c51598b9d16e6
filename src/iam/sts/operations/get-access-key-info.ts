import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalid } from '../errors.ts';

/**
 * STS API reference, "GetAccessKeyInfo". Returns the account of a long-term access key, even an inactive one.
 */
export const getAccessKeyInfo = operation('GetAccessKeyInfo', {
  accepts: 'all',
  readOnly: true,
  audit: ['AccessKeyId'],
  on: noResource,
  async run({ AccessKeyId }, _call, _resolved, { rows }) {
    const found = await rows.get(accessKeyTable, AccessKeyId);
    if (found === undefined) throw invalid(`Invalid access key: ${AccessKeyId}`);
    return { Account: found.value.account };
  },
});
