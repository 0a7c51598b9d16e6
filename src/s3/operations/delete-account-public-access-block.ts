import { changeAccountBlock } from '../model/buckets/public-access.ts';
import { operation } from '../operation.ts';
import { accountOperation, PUBLIC_ACCESS_BLOCK } from './shared/account-operation.ts';

/** S3 Control API reference, "DeletePublicAccessBlock". */
export const deleteAccountPublicAccessBlock = operation('DeleteAccountPublicAccessBlock', {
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
