/** Logs in to any HSM of a key store's cluster, with one of the store's saved passwords. */

import { retry } from '@lockholm/base/scheduling/retry';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { CredentialName, KeyStoreRecord } from '../../model/cloudhsm-key-store.ts';
import type { HsmClusters, HsmMember } from '../../model/hsm-clusters.ts';
import type { Credentials, Password } from './credentials.ts';
import { type ConnectionFailure, connectionFailure, isRefusal, noCluster, noHsm } from './failures.ts';
import { connectToHsm, type Login, logIn } from './login.ts';

export interface FindLoginParts {
  readonly clusters: HsmClusters;
  readonly credentials: Credentials;
}

/** A successful login. `with` names the stored password that the HSM accepted. */
interface StoredLogin {
  readonly login: Login;
  readonly with: CredentialName;
}
export type FoundLogin = StoredLogin | { readonly failure: ConnectionFailure };

/**
 * An exclusive login (`alone`) fails while another client is logged in as the same user. It is retried,
 * because the HSM takes a moment to notice that a killed process has disconnected.
 */
const EXCLUSIVE_LOGIN_ATTEMPTS = 10;
const EXCLUSIVE_LOGIN_PAUSE_MS = 200;

/**
 * Tries the HSMs in turn until one accepts or refuses the user. With `alone`, the login fails if another
 * client is logged in as that user. The caller closes the connection.
 */
export async function findLogin(
  store: KeyStoreRecord,
  { clusters, credentials }: FindLoginParts,
  alone: boolean,
): Promise<FoundLogin> {
  const cluster = await clusters.find(store, store.clusterId);
  if (cluster === undefined) return { failure: noCluster };
  if (cluster.hsms.length === 0) return { failure: noHsm };
  const passwords = await credentials.passwords(store);
  const errors: HsmError[] = [];
  for (const hsm of cluster.hsms) {
    try {
      return await logInTo(hsm, store, passwords, alone);
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
      errors.push(error);
      if (isRefusal(error)) break;
    }
  }
  return { failure: connectionFailure(errors) };
}

/**
 * Logs in to one HSM with the first password that it accepts. The caller closes the connection. Rejects with
 * HsmError.
 */
export async function logInTo(
  hsm: HsmMember,
  store: KeyStoreRecord,
  passwords: readonly Password[],
  alone: boolean,
): Promise<StoredLogin> {
  const connection = await connectToHsm(hsm, store);
  try {
    return await logInWithAny(connection, passwords, alone);
  } catch (error) {
    connection.close();
    throw error;
  }
}

/** Logs in with the first password that the HSM accepts. Rejects with HsmError. */
export async function logInWithAny(
  connection: Login['connection'],
  passwords: readonly Password[],
  alone: boolean,
): Promise<StoredLogin> {
  for (const [name, password] of passwords) {
    const login = await logInIfCorrect(connection, password, alone);
    if (login !== undefined) return { login, with: name };
  }
  throw new HsmError('wrong-credential', 'the HSM accepts none of the stored passwords');
}

async function logInIfCorrect(
  connection: Login['connection'],
  password: string,
  alone: boolean,
): Promise<Login | undefined> {
  try {
    return await logInWithRetries(connection, password, alone);
  } catch (error) {
    if (error instanceof HsmError && error.code === 'wrong-credential') return undefined;
    throw error;
  }
}

const logInWithRetries = (
  connection: Login['connection'],
  password: string,
  alone: boolean,
): Promise<Login> =>
  retry(() => logIn(connection, password, alone), {
    isTransient: (error) => error instanceof HsmError && error.code === 'user-logged-in',
    attempts: EXCLUSIVE_LOGIN_ATTEMPTS,
    pauseMs: EXCLUSIVE_LOGIN_PAUSE_MS,
  });
