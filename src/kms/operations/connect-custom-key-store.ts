import { joinChanges } from '@lockholm/platform/database/table';
import { connectExternalStore } from '../key-stores/external/stores.ts';
import { requireConnectable, requireConnection } from '../key-stores/preconditions.ts';
import { replaceKeyStore } from '../model/cloudhsm-key-store.ts';
import { onStore } from '../operation.ts';

/**
 * Starts connecting a custom key store. The store's connection state shows the outcome. Source: KMS API
 * reference, "ConnectCustomKeyStore".
 */
export const connectCustomKeyStore = onStore('ConnectCustomKeyStore', {
  readOnly: false,
  audit: ['CustomKeyStoreId'],
  runExternal: (_input, call, stored, kms) => connectExternalStore(call, stored, kms),
  async run(_input, call, stored, kms) {
    const { error: _, ...store } = stored.value;
    requireConnection(store, call.operation, ['DISCONNECTED', 'CONNECTING', 'CONNECTED']);
    if (store.state !== 'DISCONNECTED') return {};
    await requireConnectable(store, kms.clusters);
    const connecting = { ...store, state: 'CONNECTING', attempt: call.eventId } as const;
    await call.commit(
      joinChanges(replaceKeyStore(stored, connecting), kms.timers.connectAt(connecting, call.time)),
    );
    // Run the job that connects the store now.
    kms.wake();
    return {};
  },
});
