import { accountOperation, PUBLIC_ACCESS_BLOCK } from '../buckets/account-operation.ts';
import {
  changeAccountBlock,
  type PublicAccessBlock,
  parsePublicAccessBlock,
} from '../buckets/public-access.ts';
import { operation } from '../operation.ts';

/** S3 Control API reference, "PutPublicAccessBlock". Clients send no checksum. */
export const putAccountPublicAccessBlock = operation<PublicAccessBlock>({
  name: 'PutAccountPublicAccessBlock',
  method: 'PUT',
  ...accountOperation(PUBLIC_ACCESS_BLOCK),
  action: 's3:PutAccountPublicAccessBlock',
  readOnly: false,
  body: 'document',
  decode: ({ body }) => parsePublicAccessBlock(body),
  audit: (block) => ({ PublicAccessBlockConfiguration: { ...block } }),
  async run(block, _target, call, { rows }) {
    await changeAccountBlock(block, call, rows);
    return {};
  },
});
