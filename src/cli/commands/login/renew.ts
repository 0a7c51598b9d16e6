/**
 * Prints temporary AWS credentials, and renews them if necessary. This is the `credential_process` of the
 * profiles that `lockholm login` writes (AWS SDKs and Tools reference guide, "Process credential provider").
 * It never opens a browser, and uses only the server and identity provider that the user has confirmed.
 *
 * A session ends an hour after the user's ID token was issued. So each renewal requests a new ID token, which
 * the provider refuses once the user is disabled there.
 */
import type { Session } from '@lockholm/aws-profiles/session';
import { assumeRoleWithWebIdentity, Unavailable } from '../../client/sts-client.ts';
import { Failure } from '../../terminal/failure.ts';
import { printJson } from '../../terminal/output.ts';
import {
  type Login,
  loginCommand,
  REFUSED_VARIABLE,
  readLogin,
  type Server,
  saveLogin,
  signedOut,
  stsServerOf,
  type Tokens,
  withLock,
} from './state.ts';

const MINUTE_MS = 60_000;
/**
 * How long before its expiry a session is renewed. At 15 minutes or less, boto3 would run this command before
 * every API call.
 */
const RENEW_BEFORE_MS = 20 * MINUTE_MS;

/** Prints the credentials of `role`, which is `ACCOUNT/NAME`. Rejects with a Failure. */
export async function printCredentials(origin: string, role: string): Promise<void> {
  const { credentials, expires } =
    findUsable(await requireLogin(origin), role) ?? (await withLock(origin, () => renew(origin, role)));
  printJson({
    Version: 1,
    AccessKeyId: credentials.accessKeyId,
    SecretAccessKey: credentials.secretAccessKey,
    SessionToken: credentials.sessionToken,
    Expiration: new Date(expires).toISOString(),
  });
}

async function requireLogin(origin: string): Promise<Login> {
  const login = await readLogin(origin);
  if (login !== undefined) return login;
  throw new Failure(
    `You have not signed in to ${origin} here: run the lockholm login line from its operator.`,
  );
}

/**
 * Returns the saved session unless it needs renewal. For a minute after a failed renewal, any unexpired
 * session is returned, so that not every call waits for another attempt.
 */
function findUsable({ sessions, unavailable = 0 }: Login, role: string): Required<Session> | undefined {
  if (process.env[REFUSED_VARIABLE]) return undefined;
  const isPausing = Math.abs(Date.now() - unavailable) < MINUTE_MS;
  const session = sessions[role];
  return session && session.expires - Date.now() > (isPausing ? 0 : RENEW_BEFORE_MS) ? session : undefined;
}

async function renew(origin: string, role: string): Promise<Required<Session>> {
  // Another process may have renewed the session while this one waited for the lock.
  let login = await requireLogin(origin);
  const renewed = findUsable(login, role);
  if (renewed !== undefined) return renewed;
  const command = loginCommand(login);
  const arn = login.roles[role];
  if (login.tokens === undefined) throw new Failure(`You are not signed in. Run: ${command}`);
  if (arn === undefined) throw new Failure(`Your login has no role ${role}. Run: ${command}`);
  const old = login.sessions[role];
  // The current session, if it has not expired. It is used if the renewal is not possible.
  const rest = old && old.expires > Date.now() ? old : undefined;
  try {
    const tokens = await currentTokens(login, login.tokens);
    if (tokens === undefined && rest !== undefined) return rest;
    if (tokens === undefined) throw new Failure(`Your login has expired. Run: ${command}`);
    // The old refresh token may be void now, so the new one is saved before anything else can fail.
    login = { ...login, tokens };
    await saveLogin(login);
    const session = await openSession(login.server, arn, tokens);
    await saveLogin({ ...login, sessions: { ...login.sessions, [role]: session }, unavailable: undefined });
    return session;
  } catch (error) {
    if (!(error instanceof Unavailable) || rest === undefined) throw error;
    await saveLogin({ ...login, unavailable: Date.now() });
    return rest;
  }
}

/** Returns fresh tokens, or undefined if the ID token has expired and there is no refresh token. */
async function currentTokens(login: Login, tokens: Tokens): Promise<Tokens | undefined> {
  const { refreshToken, issued, expires } = tokens;
  const now = Date.now();
  if (refreshToken === undefined)
    return now < Math.min(expires, issued + 60 * MINUTE_MS) ? tokens : undefined;
  const { LoginEnded, refresh } = await import('./provider.ts');
  return refresh(login.provider, refreshToken, tokens).catch(async (error: unknown) => {
    if (!(error instanceof LoginEnded)) throw error;
    await saveLogin(signedOut(login));
    throw new Failure(`${error.message}. Run: ${loginCommand(login)}`);
  });
}

/**
 * Assumes a role. The server replaces the session name with the user's name. Rejects with StsRefusal or
 * Unavailable.
 */
export const openSession = async (server: Server, RoleArn: string, { idToken }: Tokens) =>
  assumeRoleWithWebIdentity(await stsServerOf(server), {
    RoleArn,
    RoleSessionName: 'lockholm-login',
    WebIdentityToken: idToken,
  });
