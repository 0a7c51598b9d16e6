/**
 * Replaces the password of `kmsuser` while a CloudHSM key store stays connected, as is needed after the loss
 * of an HSM that had the password. The steps are those of connect.ts.
 *
 * The change ends every session of `kmsuser`. The connection pools of all nodes then log in again, with
 * whichever stored password an HSM accepts, and repeat the calls that were under way. The old password stays
 * stored until every HSM has the new one, so that an HSM which has missed the change remains usable, and the
 * store's row never claims a change that an HSM lacks.
 */
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { isConnected, type KeyStoreRecord, type StoredKeyStore } from '../../model/cloudhsm-key-store.ts';
import type { PasswordTimer } from '../../model/timers.ts';
import { commitWithStoreEvent, connectWith, markPasswordRefused, setNewPassword } from './connect.ts';
import { findPasswordHolders } from './discard-password.ts';
import { findLogin, logInTo } from './find-login.ts';
import type { StoreParts } from './stores.ts';

/** The pause before the HSMs are asked again. An HSM allows one wrong password in this time. */
const RETRY_MS = 30_000;

/** Runs the job, unless the store was disconnected, or has got another password, since it was scheduled. */
export async function rotatePassword(timer: PasswordTimer, parts: StoreParts): Promise<void> {
  const before = await findWaitingStore(timer, parts);
  if (before === undefined) return;
  const store = before.value;
  const repeatIn = (ms: number) =>
    parts.timers.rotatePasswordAt(store, timer.replaces, parts.clock.now() + ms);
  const retryLater = () => parts.rows.commit(repeatIn(RETRY_MS));
  const found = await findLogin(store, parts, false);
  if ('failure' in found)
    return found.failure.passing ? retryLater() : markPasswordRefused(store, found.failure, parts);
  try {
    if (found.with === 'current')
      await setNewPassword(found.login, before, 'CustomKeyStorePasswordRotating', parts);
  } finally {
    found.login.connection.close();
  }
  const next = await parts.credentials.find(store, 'next');
  if (next === undefined) return;
  if (!(await isAcceptedByAll(await parts.credentials.open(store, next), store, parts))) return retryLater();
  const stored = await findWaitingStore(timer, parts);
  if (stored === undefined) return;
  // If this has only completed an earlier change, the new password must be replaced too.
  const again = timer.replaces.includes(next.created) ? repeatIn(0) : {};
  const change = joinChanges(await connectWith(stored, next, parts), again);
  await commitWithStoreEvent(store, 'CustomKeyStorePasswordRotated', change, {}, parts);
}

async function findWaitingStore(
  { account, region, storeId, attempt, replaces }: PasswordTimer,
  { keyStores }: StoreParts,
): Promise<StoredKeyStore | undefined> {
  const stored = await keyStores.get({ account, region }, storeId);
  const store = stored?.value;
  return store && isConnected(store) && store.attempt === attempt && replaces.includes(store.credential.since)
    ? stored
    : undefined;
}

/** Whether every HSM accepts the password. An HSM that is waiting to join has no password yet. */
async function isAcceptedByAll(password: string, store: KeyStoreRecord, parts: StoreParts): Promise<boolean> {
  const holders = await findPasswordHolders(store, parts.clusters);
  try {
    for (const hsm of holders.filter(({ state }) => state !== 'joining'))
      (await logInTo(hsm, store, [['next', password]], false)).login.connection.close();
    return true;
  } catch (error) {
    if (error instanceof HsmError) return false;
    throw error;
  }
}
