/**
 * Connects a CloudHSM key store: logs in to its HSM cluster as `kmsuser`, and replaces that user's password
 * with a new password that only Lockholm has.
 *
 * The order is: save the new password in the database as `next`, set it in the HSMs, then let it replace the
 * `current` password in the database. After an interruption at any point one of the two stored passwords is
 * valid, and the next attempt finds out which.
 */

import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { KmsEvent } from '../../model/audit-events.ts';
import {
  type CredentialRow,
  credentialRowId,
  credentialTable,
  dropCredentials,
  holdsCredential,
  isConnected,
  type KeyStoreRecord,
  KMS_USER,
  keyStoreTable,
  putCredential,
  replaceKeyStore,
  type StoredKeyStore,
} from '../../model/cloudhsm-key-store.ts';
import type { AttemptTimer } from '../../model/timers.ts';
import { type ConnectionFailure, noCredential } from './failures.ts';
import { findLogin } from './find-login.ts';
import type { Login } from './login.ts';
import type { StoreParts } from './stores.ts';

/** The pause before a store that failed for a temporary reason is retried. */
const RETRY_MS = 3_000;

/**
 * Runs the connect job, unless a later attempt superseded it. A failed login marks the store FAILED, and
 * schedules a retry if the cause is temporary.
 */
export async function connectStore(timer: AttemptTimer, parts: StoreParts): Promise<void> {
  const stored = await findConnectingStore(timer, parts);
  if (stored === undefined) return;
  const store = stored.value;
  if (!holdsCredential(store)) return fail(stored, noCredential, parts);
  // Log in exclusively (`true`), which fails if another client is logged in as kmsuser: a new password would
  // end its session.
  const found = await findLogin(store, parts, true);
  if ('failure' in found) return fail(stored, found.failure, parts);
  try {
    if (found.with === 'current')
      await setNewPassword(found.login, stored, 'CustomKeyStoreConnecting', parts);
    await finish(timer, found.login.hsmId, parts);
  } finally {
    found.login.connection.close();
  }
}

/**
 * Returns the store if this attempt is still the latest one. A store that failed for a temporary reason is
 * retried too.
 */
async function findConnectingStore(
  { account, region, storeId, attempt }: AttemptTimer,
  { keyStores }: StoreParts,
): Promise<StoredKeyStore | undefined> {
  const stored = await keyStores.get({ account, region }, storeId);
  const waits = stored?.value.state === 'CONNECTING' || stored?.value.state === 'FAILED';
  return waits && stored.value.attempt === attempt ? stored : undefined;
}

/** Saves a new password as `next`, with the audit event `event`, and sets it in the HSMs. */
export async function setNewPassword(
  login: Login,
  stored: StoredKeyStore,
  event: KmsEvent['name'],
  parts: StoreParts,
): Promise<void> {
  const { credentials } = parts;
  const store = stored.value;
  const kept = await credentials.find(store, 'next');
  const next = kept ?? (await credentials.create(store));
  if (kept === undefined) {
    // Another job for this store may have saved a password meanwhile, or may even have completed its change.
    const change = joinChanges(
      credentialTable.insert(credentialRowId(store, 'next'), next),
      keyStoreTable.expect(stored),
    );
    await commitWithStoreEvent(store, event, change, { hsmId: login.hsmId }, parts);
  }
  const password = await credentials.open(store, next);
  await login.connection.call('changePassword', { user: KMS_USER, password });
}

async function finish(timer: AttemptTimer, hsmId: string, parts: StoreParts): Promise<void> {
  const stored = await findConnectingStore(timer, parts);
  const next = stored && (await parts.credentials.find(stored.value, 'next'));
  // Stop if the store was disconnected meanwhile. The disconnect job then tries both stored passwords.
  if (stored === undefined || next === undefined) return;
  const change = await connectWith(stored, next, parts);
  await commitWithStoreEvent(stored.value, 'CustomKeyStoreConnected', change, { hsmId }, parts);
  void parts.connections.warm();
}

/** Returns the change after which the store is connected, and `next` is its only password. */
export async function connectWith(
  stored: StoredKeyStore,
  next: CredentialRow,
  { rows, timers, clock }: StoreParts,
): Promise<RowsChange> {
  const { error: _, ...store } = stored.value;
  const credential = { state: 'own', since: next.created } as const;
  return joinChanges(
    replaceKeyStore(stored, { ...store, state: 'CONNECTED', credential }),
    await putCredential(rows, store, 'current', next),
    await dropCredentials(rows, store, ['next']),
    timers.eraseAt(clock.now()),
  );
}

/**
 * Marks a connected store as failed after its HSMs refused the password, because it was changed or the user
 * was deleted. The password is not tried again, not even after a restart.
 */
export async function markPasswordRefused(
  { account, region, id, attempt }: KeyStoreRecord,
  failure: ConnectionFailure,
  parts: StoreParts,
): Promise<void> {
  try {
    const stored = await parts.keyStores.get({ account, region }, id);
    if (stored === undefined || !isConnected(stored.value) || stored.value.attempt !== attempt) return;
    await fail(stored, failure, parts);
    parts.connections.close(stored.value);
  } catch (error) {
    parts.warn('a key store that the HSMs refuse could not be marked as failed', { store: id, error });
  }
}

async function fail(stored: StoredKeyStore, failure: ConnectionFailure, parts: StoreParts): Promise<void> {
  const store = stored.value;
  // `passing` means that the failure is temporary.
  const again = failure.passing ? parts.timers.connectAt(store, parts.clock.now() + RETRY_MS) : {};
  if (store.state === 'FAILED' && store.error === failure.code) return parts.rows.commit(again);
  const failed = { ...store, state: 'FAILED', error: failure.code } as const;
  const { code: connectionErrorCode, message } = failure;
  const change = joinChanges(replaceKeyStore(stored, failed), again);
  await commitWithStoreEvent(
    store,
    'CustomKeyStoreConnectionFailed',
    change,
    { connectionErrorCode, message },
    parts,
  );
}

/** Commits a change together with an event that names the store and its cluster. */
export function commitWithStoreEvent(
  { account, region, id, name, clusterId }: KeyStoreRecord,
  event: KmsEvent['name'],
  change: RowsChange,
  more: KmsEvent['additionalEventData'],
  { events }: StoreParts,
): Promise<void> {
  return events.commit(change, {
    ...events.begin(),
    account,
    region,
    name: event,
    resources: [],
    additionalEventData: { customKeyStoreId: id, customKeyStoreName: name, clusterId, ...more },
  });
}
