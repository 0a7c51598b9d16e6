import { changeAccountBlock, parsePublicAccessBlock } from '../model/buckets/public-access.ts';
import type { PublicAccessBlock } from '../model/rows.ts';
import { operation } from '../operation.ts';
import { accountOperation, PUBLIC_ACCESS_BLOCK } from './shared/account-operation.ts';

/**
 * S3 Control API reference, "PutPublicAccessBlock". The body's checksum is not verified, because clients send
 * none.
 */
export const putAccountPublicAccessBlock = operation<PublicAccessBlock>('PutAccountPublicAccessBlock', {
  method: 'PUT',
  ...accountOperation(PUBLIC_ACCESS_BLOCK),
  readOnly: false,
  body: 'document',
  decode: ({ body }) => parsePublicAccessBlock(body),
  audit: (block) => ({ PublicAccessBlockConfiguration: { ...block } }),
  async run(block, _target, call, { rows }) {
    await changeAccountBlock(block, call, rows);
    return {};
  },
});
