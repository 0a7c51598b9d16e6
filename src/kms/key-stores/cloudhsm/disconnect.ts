/**
 * Disconnects a CloudHSM key store. The HSMs set the password of `kmsuser`, the user that the store logs in
 * as, to a random value that they do not keep, and sign a receipt; then Lockholm erases the old password. The
 * state stays DISCONNECTING until every HSM of the cluster has changed it.
 *
 * If the server crashes between the HSM's reply and the commit, the receipt is lost. The HSMs then refuse the
 * stored passwords. Lockholm still erases them, and records that the store has no receipt.
 */

import { joinChanges } from '@lockholm/platform/database/table';
import {
  type Credential,
  type DiscardedCredential,
  dropCredentials,
  holdsCredential,
  type KeyStoreRecord,
  putKeyStore,
  replaceKeyStore,
  type StoredKeyStore,
} from '../../model/cloudhsm-key-store.ts';
import type { AttemptTimer } from '../../model/timers.ts';
import { commitWithStoreEvent } from './connect.ts';
import { discardPasswordAt, discardPasswordAtRemaining, findPasswordHolders } from './discard-password.ts';
import type { ConnectionFailure } from './failures.ts';
import { findLogin } from './find-login.ts';
import type { StoreParts } from './stores.ts';

/** The pause before the HSMs are asked again. */
const RETRY_MS = 3_000;

/**
 * Runs the disconnect job, unless a later attempt superseded it. It is rescheduled while HSMs are
 * unreachable.
 */
export async function disconnectStore(timer: AttemptTimer, parts: StoreParts): Promise<void> {
  const { account, region, storeId, attempt } = timer;
  const stored = await parts.keyStores.get({ account, region }, storeId);
  if (stored?.value.state !== 'DISCONNECTING' || stored.value.attempt !== attempt) return;
  const store = stored.value;
  parts.connections.close(store);
  // `unheard`: one HSM has discarded the password, but others have not confirmed that yet.
  if (store.credential.state === 'unheard') return askRemaining(stored, store.credential, parts);
  if (!(await mayHaveLoggedIn(store, parts))) return finish(stored, store.credential, parts);
  const found = await findLogin(store, parts, false);
  if ('failure' in found) return withoutLogin(stored, found.failure, parts);
  const credential = await discardPasswordAt(found.login, store);
  if (credential.state === 'discarded') return finish(stored, credential, parts);
  // Store the receipt before asking other HSMs.
  await waitForMembers(stored, credential, parts.clock.now(), parts);
}

async function askRemaining(
  stored: StoredKeyStore,
  before: DiscardedCredential,
  parts: StoreParts,
): Promise<void> {
  const credential = await discardPasswordAtRemaining(before, stored.value, parts);
  if (credential.state === 'discarded') return finish(stored, credential, parts);
  const { notReached } = credential;
  parts.warn('disconnecting a key store is waiting for unreachable HSMs', {
    store: stored.value.id,
    hsms: notReached,
  });
  await waitForMembers(stored, credential, parts.clock.now() + RETRY_MS, parts);
}

const waitForMembers = (
  stored: StoredKeyStore,
  credential: DiscardedCredential,
  until: number,
  { rows, timers }: StoreParts,
): Promise<void> =>
  rows.commit(joinChanges(putKeyStore(stored, { credential }), timers.disconnectAt(stored.value, until)));

/**
 * Returns whether Lockholm may have logged in with the stored password. A password that the tenant supplied
 * and that was never used still belongs to the tenant, and is kept for the next connection attempt.
 */
async function mayHaveLoggedIn(store: KeyStoreRecord, { credentials }: StoreParts): Promise<boolean> {
  if (!holdsCredential(store)) return false;
  return store.credential.state === 'own' || (await credentials.find(store, 'next')) !== undefined;
}

/**
 * Handles a failed login. If the HSMs refuse the stored passwords, or all are deleted or zeroized, the
 * store becomes disconnected. Otherwise the job is retried.
 */
async function withoutLogin(
  stored: StoredKeyStore,
  failure: ConnectionFailure,
  parts: StoreParts,
): Promise<void> {
  // `passing` means that the failure is temporary.
  const { code, passing } = failure;
  const none = (await findPasswordHolders(stored.value, parts.clusters)).length === 0;
  if ((!passing && code !== 'INTERNAL_ERROR') || none)
    return finish(stored, { state: 'destroyed', since: stored.value.credential.since }, parts);
  parts.warn('disconnecting a key store is waiting for a usable HSM', { store: stored.value.id, ...failure });
  await parts.rows.commit(parts.timers.disconnectAt(stored.value, parts.clock.now() + RETRY_MS));
}

/**
 * Marks the store as disconnected and deletes its passwords, except a password that still belongs to the
 * tenant.
 */
async function finish(stored: StoredKeyStore, credential: Credential, parts: StoreParts): Promise<void> {
  const store: KeyStoreRecord = { ...stored.value, state: 'DISCONNECTED', credential };
  const gone = credential.state === 'given' ? [] : (['current', 'next'] as const);
  const change = joinChanges(
    replaceKeyStore(stored, store),
    await dropCredentials(parts.rows, store, gone),
    parts.timers.eraseAt(parts.clock.now()),
  );
  const facts = {
    credential: credential.state,
    ...('receipt' in credential && { receipt: credential.receipt }),
  };
  await commitWithStoreEvent(store, 'CustomKeyStoreDisconnected', change, facts, parts);
}
