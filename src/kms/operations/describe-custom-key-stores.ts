import { storeNotFound, validationError } from '../errors.ts';
import { onAccount } from '../operation.ts';
import { describeStore } from './shared/key-store-entry.ts';
import { listingIn, pageOf } from './shared/paging.ts';

/**
 * Describes all custom key stores of the account and Region, or the one that the request names. Source: KMS
 * API reference, "DescribeCustomKeyStores".
 */
export const describeCustomKeyStores = onAccount('DescribeCustomKeyStores', {
  readOnly: true,
  audit: ['CustomKeyStoreId', 'CustomKeyStoreName', 'Limit', 'Marker'],
  async run(input, call, kms) {
    const { CustomKeyStoreId: id, CustomKeyStoreName: name } = input;
    if (id !== undefined && name !== undefined)
      throw validationError('CustomKeyStoreId and CustomKeyStoreName cannot both be specified.');
    const inClusters = (await kms.keyStores.all(call)).map(({ value }) => value);
    const all = [...inClusters, ...(await kms.keyStores.allExternal(call))].sort((a, b) =>
      a.id < b.id ? -1 : 1,
    );
    const found = all.filter((store) => store.id === (id ?? store.id) && store.name === (name ?? store.name));
    if ((id ?? name) !== undefined && found.length === 0) throw storeNotFound();
    const { items, ...rest } = await pageOf(
      found,
      listingIn(call, 'custom key stores'),
      input,
      { default: 1000, max: 1000 },
      (store) => store.id,
    );
    return { CustomKeyStores: await Promise.all(items.map((store) => describeStore(store, kms))), ...rest };
  },
});
