import { keyArn } from '@lockholm/base/ids';
import { onAccount } from '../operation.ts';
import { listingIn, page } from './shared/paging.ts';

/**
 * Lists the keys of the account and Region, in any state, sorted by key id. Sharing through Resource Access
 * Manager is not supported, so keys of other accounts never appear. Source: KMS API reference, "ListKeys".
 */
export const listKeys = onAccount('ListKeys', {
  readOnly: true,
  audit: ['Limit', 'Marker', 'ResourceOwners'],
  async run(input, call, kms) {
    if (input.ResourceOwners?.includes('SELF') === false) return { Keys: [], Truncated: false };
    const { items, ...rest } = await page(
      listingIn(call, 'keys'),
      input,
      { default: 100, max: 1000 },
      async function* (after, limit) {
        for await (const { value } of kms.keys.list(call, after, limit)) yield value.id;
      },
      (id) => id,
    );
    return { Keys: items.map((id) => ({ KeyId: id, KeyArn: keyArn(call, id) })), ...rest };
  },
});
