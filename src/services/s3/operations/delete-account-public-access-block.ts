import { accountOperation, PUBLIC_ACCESS_BLOCK } from '../buckets/account-operation.ts';
import { changeAccountBlock } from '../buckets/public-access.ts';
import { operation } from '../operation.ts';

/** S3 Control API reference, "DeletePublicAccessBlock". */
export const deleteAccountPublicAccessBlock = operation({
  name: 'DeleteAccountPublicAccessBlock',
  method: 'DELETE',
  ...accountOperation(PUBLIC_ACCESS_BLOCK),
  action: 's3:PutAccountPublicAccessBlock',
  readOnly: false,
  decode: () => null,
  async run(_input, _target, call, { rows }) {
    await changeAccountBlock(null, call, rows);
    return { status: 204 };
  },
});
