import type { GetAccessKeyInfoRequest, GetAccessKeyInfoResponse } from '../../../core/shapes/sts.ts';
import { accessKeyTable } from '../../../platform/auth/access-keys.ts';
import { invalid } from '../errors.ts';
import type { StsRow } from './index.ts';

/** STS API reference, "GetAccessKeyInfo". Returns the account of a long-term access key, even an inactive one. */
export const getAccessKeyInfo: StsRow<GetAccessKeyInfoRequest, GetAccessKeyInfoResponse, null> = {
  resolve: (_input, { account }) => ({
    resolved: null,
    targets: [{ action: 'sts:GetAccessKeyInfo', resource: '*', account }],
  }),
  async run({ AccessKeyId }, _call, _resolved, { rows }) {
    const found = await rows.get(accessKeyTable, AccessKeyId);
    if (found === undefined) throw invalid(`Invalid access key: ${AccessKeyId}`);
    return { Account: found.value.account };
  },
  audit: ['AccessKeyId'],
};
