/**
 * Makes a cluster's HSMs discard the password of `kmsuser`, the user that a CloudHSM key store logs in as,
 * when the store is disconnected. The HSM that does so signs a receipt.
 *
 * An HSM that was out of contact with the others may still accept the password. Each such HSM is therefore
 * contacted directly, and Lockholm keeps the password until all of them have answered.
 */

import type { HsmPeer } from '@lockholm/keys/hsm/client';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { PasswordStatement } from '@lockholm/keys/hsm/protocol/receipts';
import { type DiscardedCredential, type KeyStoreRecord, KMS_USER } from '../../model/cloudhsm-key-store.ts';
import type { HsmMember } from '../../model/hsm-clusters.ts';
import type { Password } from './credentials.ts';
import { isRefusal } from './failures.ts';
import { logInTo } from './find-login.ts';
import type { Login } from './login.ts';
import { readStoreReceipt } from './receipt.ts';
import type { StoreParts } from './stores.ts';

/**
 * Has the HSM discard the password, and returns the password's new state with the verified receipt. The state
 * is `unheard` if other HSMs have not confirmed the change yet. Closes the connection.
 */
export async function discardPasswordAt(login: Login, store: KeyStoreRecord): Promise<DiscardedCredential> {
  const { receipt, time, notReached } = await discard(login);
  const state = notReached.length === 0 ? 'discarded' : 'unheard';
  return { state, since: store.credential.since, receipt, time, notReached };
}

/** Returns the HSMs that may know the store's password: those of its cluster that are not zeroized. */
export async function findPasswordHolders(
  store: KeyStoreRecord,
  clusters: StoreParts['clusters'],
): Promise<readonly HsmMember[]> {
  const { hsms = [] } = (await clusters.find(store, store.clusterId)) ?? {};
  return hsms.filter(({ state }) => state !== 'zeroized');
}

/** Asks the remaining HSMs to discard the password. HSMs that were deleted or zeroized are skipped. */
export async function discardPasswordAtRemaining(
  credential: DiscardedCredential,
  store: KeyStoreRecord,
  { clusters, credentials }: StoreParts,
): Promise<DiscardedCredential> {
  const members = await findPasswordHolders(store, clusters);
  const passwords = await credentials.passwords(store);
  const later = [...(credential.later ?? [])];
  const notReached: string[] = [];
  for (const hsm of members.filter(({ id }) => credential.notReached.includes(id))) {
    const answer = await askMember(hsm, store, passwords);
    if (answer === 'no-answer') notReached.push(hsm.id);
    else if (answer !== 'refuses') later.push(answer.receipt);
  }
  const state = notReached.length === 0 ? 'discarded' : 'unheard';
  return { ...credential, state, notReached, ...(later.length > 0 && { later }) };
}

/**
 * Asks one HSM to discard the password. Returns `refuses` if the HSM accepts no stored password, which means
 * that it has already received the change from another member.
 */
async function askMember(
  hsm: HsmMember,
  store: KeyStoreRecord,
  passwords: readonly Password[],
): Promise<Discarded | 'refuses' | 'no-answer'> {
  try {
    const { login } = await logInTo(hsm, store, passwords, false);
    return await discard(login);
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    return isRefusal(error) ? 'refuses' : 'no-answer';
  }
}

interface Discarded {
  /** Base64. */
  readonly receipt: string;
  readonly time: number;
  readonly notReached: readonly string[];
}

async function discard({ connection }: Login): Promise<Discarded> {
  try {
    const { receipt } = await connection.call('discardPassword', {});
    const { time, notReached } = statement(receipt, connection.peer);
    return { receipt: Buffer.from(receipt).toString('base64'), time, notReached };
  } finally {
    connection.close();
  }
}

/**
 * Verifies a receipt and returns its statement. Throws HsmError `untrusted` unless it confirms that the
 * password of `kmsuser` was discarded.
 */
function statement(receipt: Uint8Array, peer: HsmPeer): PasswordStatement {
  const passwordStatement = readStoreReceipt(receipt, peer);
  if (
    passwordStatement.type !== 'password' ||
    !passwordStatement.discarded ||
    passwordStatement.ofUser !== KMS_USER
  )
    throw new HsmError('untrusted', 'the receipt is about something else');
  return passwordStatement;
}
