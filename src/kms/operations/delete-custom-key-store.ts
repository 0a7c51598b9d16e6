import { joinChanges } from '@lockholm/platform/database/table';
import { storeHasKeys } from '../errors.ts';
import { deleteExternalStore } from '../key-stores/external/stores.ts';
import { requireConnection } from '../key-stores/preconditions.ts';
import { dropCredentials, keyStoreTable } from '../model/cloudhsm-key-store.ts';
import { onStore } from '../operation.ts';

/**
 * Deletes a disconnected custom key store that has no keys. The cluster and its contents are not affected.
 * Source: KMS API reference, "DeleteCustomKeyStore".
 */
export const deleteCustomKeyStore = onStore('DeleteCustomKeyStore', {
  readOnly: false,
  audit: ['CustomKeyStoreId'],
  runExternal: (_input, call, stored, kms) => deleteExternalStore(call, stored, kms),
  async run(_input, call, stored, kms) {
    const store = stored.value;
    requireConnection(store, call.operation, ['DISCONNECTED']);
    if (await kms.keyStores.hasKeys(store))
      throw storeHasKeys(`Custom key store ${store.id} has KMS keys, or keys whose deletion is pending.`);
    // `change` makes concurrent changes to the account's list of stores conflict.
    const { change } = await kms.keyStores.listWithGuard(call);
    await call.commit(
      joinChanges(
        change,
        keyStoreTable.delete(stored),
        await dropCredentials(kms.rows, store, ['current', 'next']),
        kms.timers.eraseAt(call.time),
      ),
    );
    return {};
  },
});
