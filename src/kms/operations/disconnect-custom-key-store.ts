import { joinChanges } from '@lockholm/platform/database/table';
import { disconnectExternalStore } from '../key-stores/external/stores.ts';
import { requireConnection } from '../key-stores/preconditions.ts';
import { replaceKeyStore } from '../model/cloudhsm-key-store.ts';
import { onStore } from '../operation.ts';

/**
 * Disconnects a custom key store. Its keys are unusable once the call returns. The state stays DISCONNECTING
 * until the HSMs have discarded Lockholm's password. Source: KMS API reference, "DisconnectCustomKeyStore".
 */
export const disconnectCustomKeyStore = onStore('DisconnectCustomKeyStore', {
  readOnly: false,
  audit: ['CustomKeyStoreId'],
  runExternal: (_input, call, stored) => disconnectExternalStore(call, stored),
  async run(_input, call, stored, kms) {
    const { error: _, ...store } = stored.value;
    requireConnection(store, call.operation, ['CONNECTED', 'CONNECTING', 'FAILED']);
    const disconnecting = { ...store, state: 'DISCONNECTING', attempt: call.eventId } as const;
    await call.commit(
      joinChanges(replaceKeyStore(stored, disconnecting), kms.timers.disconnectAt(disconnecting, call.time)),
    );
    // Run the job that disconnects the store now.
    kms.wake();
    return {};
  },
});
