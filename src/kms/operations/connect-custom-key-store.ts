import { setTimeout as delay } from 'node:timers/promises';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { storeInvalidState } from '../errors.ts';
import { connectExternalStore } from '../key-stores/external/stores.ts';
import { requireConnectable, requireConnection } from '../key-stores/preconditions.ts';
import {
  credentialRowId,
  credentialTable,
  isConnected,
  type KeyStoreRecord,
  replaceKeyStore,
} from '../model/cloudhsm-key-store.ts';
import { onStore } from '../operation.ts';

const WAIT_MS = 20_000;
const POLL_MS = 50;

/**
 * Starts connecting a custom key store. The store's connection state shows the outcome. Source: KMS API
 * reference, "ConnectCustomKeyStore".
 *
 * `RotatePassword` is Lockholm's own. It gives a CloudHSM key store that is already connected the new
 * password that every connection gets.
 */
export const connectCustomKeyStore = onStore('ConnectCustomKeyStore', {
  readOnly: false,
  audit: ['CustomKeyStoreId', 'RotatePassword'],
  runExternal: (_input, call, stored, kms) => connectExternalStore(call, stored, kms),
  async run({ RotatePassword }, call, stored, kms) {
    const { error: _, ...store } = stored.value;
    requireConnection(store, call.operation, ['DISCONNECTED', 'CONNECTING', 'CONNECTED']);
    if (RotatePassword && isConnected(store)) {
      // A lost HSM may also have the password of a change that is under way.
      const next = await kms.rows.get(credentialTable, credentialRowId(store, 'next'));
      const replaces = [store.credential.since, ...(next ? [next.value.created] : [])];
      await call.commit(kms.timers.rotatePasswordAt(store, replaces, call.time));
      kms.wake();
      return { PasswordRotated: await awaitNewPassword(store, replaces, kms) };
    }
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

/**
 * Returns true once every HSM has the store's new password, or false if the store is no longer connected.
 * Throws CustomKeyStoreInvalidStateException if that takes too long.
 */
async function awaitNewPassword(
  before: KeyStoreRecord,
  replaces: readonly number[],
  { keyStores }: Kms,
): Promise<boolean> {
  for (const end = performance.now() + WAIT_MS; performance.now() < end; await delay(POLL_MS)) {
    const store = (await keyStores.get(before, before.id))?.value;
    if (store === undefined || !isConnected(store)) return false;
    if (!replaces.includes(store.credential.since)) return true;
  }
  throw storeInvalidState(
    `Not every HSM of ${before.clusterId} has the new password yet. KMS keeps trying, and the store stays connected. Check that every HSM is active, and try again.`,
  );
}
