import { noSuchPublicAccessBlock } from '../errors.ts';
import { accountBlockTable, publicAccessBlockXml } from '../model/buckets/public-access.ts';
import { operation } from '../operation.ts';
import { accountOperation, PUBLIC_ACCESS_BLOCK } from './shared/account-operation.ts';

/** S3 Control API reference, "GetPublicAccessBlock". */
export const getAccountPublicAccessBlock = operation('GetAccountPublicAccessBlock', {
  method: 'GET',
  ...accountOperation(PUBLIC_ACCESS_BLOCK),
  readOnly: true,
  decode: () => null,
  async run(_input, _target, { account }, { rows }) {
    const settings = (await rows.get(accountBlockTable, account))?.value.settings ?? undefined;
    if (settings === undefined) throw noSuchPublicAccessBlock({ AccountId: account });
    return { xml: ['PublicAccessBlockConfiguration', publicAccessBlockXml(settings)] };
  },
});
