/**
 * The file in which `lockholm login` saves the OpenID Connect tokens, roles and sessions for each server. See
 * docs/internals/formats/processes.md#the-login-file.
 */
import { hash } from 'node:crypto';
import { glob } from 'node:fs/promises';
import type { Session } from '@lockholm/aws-profiles/session';
import { lockFile } from '@lockholm/base/files/exclusive-file';
import { readPemFile } from '@lockholm/base/files/text-file';
import { retry } from '@lockholm/base/scheduling/retry';
import { unknownVersionMessage } from '@lockholm/base/unknown-version';
import type { StsServer } from '../../client/sts-client.ts';
import { createPrivateFolder, readState, statePath, writeState } from '../../installation/user-state.ts';
import { Failure } from '../../terminal/failure.ts';
import { quoteForShell } from '../../terminal/output.ts';

export interface Server {
  readonly origin: string;
  /** The CA of `--fingerprint`, in PEM. */
  readonly ca?: string | undefined;
  readonly region: string;
  /** The public key that verifies the server's audit log. */
  readonly logKey?: string | undefined;
}

export interface Provider {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret?: string | undefined;
  /** The CA that is trusted for the provider, and for nothing else, in PEM. */
  readonly ca?: string | undefined;
}

/** The flags of the last login. `lockholm login` reuses them if it is run without a URL. */
export interface Choices {
  readonly account?: string | undefined;
  readonly device?: boolean | undefined;
  readonly port?: number | undefined;
  readonly profile?: string | undefined;
}

export interface Tokens {
  readonly idToken: string;
  readonly subject: string;
  /** The `iat` and `exp` of the ID token, in milliseconds since the epoch. */
  readonly issued: number;
  readonly expires: number;
  readonly refreshToken?: string | undefined;
  /** The granted scopes, which a refresh repeats. */
  readonly scope: string;
}

/** The version of the file's format. */
export const LOGIN_VERSION = 2;

/** The saved single sign-on state for one server. */
export interface Login {
  readonly version: typeof LOGIN_VERSION;
  readonly server: Server;
  readonly provider: Provider;
  readonly choices: Choices;
  /** The time of the sign-in, in milliseconds since the epoch. */
  readonly signedIn: number;
  /** The ARNs of the roles, by `ACCOUNT/NAME`. */
  readonly roles: Readonly<Record<string, string>>;
  /** The tokens. They are absent after `logout`, and once the provider has refused them. */
  readonly tokens?: Tokens | undefined;
  /** The last session of each role, by `ACCOUNT/NAME`. */
  readonly sessions: Readonly<Record<string, Required<Session>>>;
  /** When a renewal last found the provider or the server unavailable, in milliseconds since the epoch. */
  readonly unavailable?: number | undefined;
}

const pathOf = (origin: string, ending: string): string =>
  statePath('logins', `${hash('sha256', origin).slice(0, 32)}.${ending}`);

/**
 * A command sets this variable for its `credential_process` after the server has refused a session. The saved
 * session is then renewed, although it has not expired.
 */
export const REFUSED_VARIABLE = 'LOCKHOLM_SESSION_REFUSED';

/** Returns undefined if the user has never signed in to the server. */
export const readLogin = (origin: string): Promise<Login | undefined> => readFileOf(pathOf(origin, 'json'));

async function readFileOf(path: string): Promise<Login | undefined> {
  const login = await readState<Login>(path).catch((error: unknown) => {
    // Drop the error's cause, which is the parser's error and quotes the tokens.
    throw error instanceof Failure ? new Failure(error.message) : error;
  });
  if (login === undefined || login?.version === LOGIN_VERSION) return login;
  throw new Failure(
    `${unknownVersionMessage(path, login?.version)}. To sign in afresh, delete that file, and run lockholm login with the server’s URL.`,
  );
}

/**
 * Returns the logins of all servers, the latest first. Rejects if a file cannot be read, unless `skip` is
 * given, which then gets the error.
 */
export async function listLogins(skip?: (error: unknown) => undefined): Promise<readonly Login[]> {
  const names = await Array.fromAsync(glob('*.json', { cwd: statePath('logins') }));
  const logins = await Promise.all(names.map((name) => readFileOf(statePath('logins', name)).catch(skip)));
  return logins.filter((login) => login !== undefined).toSorted((a, b) => b.signedIn - a.signedIn);
}

/** Saves a login. The caller MUST hold the lock for its server (see `withLock`). */
export const saveLogin = (login: Login): Promise<void> =>
  writeState(pathOf(login.server.origin, 'json'), login);

export const signedOut = (login: Login): Login => ({ ...login, tokens: undefined, sessions: {} });

/** Another command holds the lock. */
class Busy extends Failure {}

/**
 * Runs `work` while no other command of this user holds the lock `name`, such as a server's origin. Renewals
 * need the lock, because a provider may replace the refresh token at each use, and then treats a second use
 * of the old token as theft.
 */
export async function withLock<T>(name: string, work: () => Promise<T>): Promise<T> {
  await createPrivateFolder(statePath('logins'));
  const take = async () =>
    lockFile(pathOf(name, 'lock')) ??
    Promise.reject(new Busy(`Another lockholm command has been using ${name} for two minutes: end it.`));
  const release = await retry(take, {
    isTransient: (error) => error instanceof Busy,
    attempts: 1200,
    pauseMs: 100,
  });
  try {
    return await work();
  } finally {
    release();
  }
}

/** Returns the command that signs in again in the same way. */
export function loginCommand({ server, choices }: Login): string {
  const flags = Object.entries(choices).flatMap(([name, value]) =>
    value === undefined ? [] : value === true ? [`--${name}`] : [`--${name}`, String(value)],
  );
  return ['lockholm', 'login', server.origin, ...flags].map(quoteForShell).join(' ');
}

/**
 * Returns the CA to trust for the server: the CA that a login has pinned, or else the CA in AWS_CA_BUNDLE.
 */
export async function trustedCa(pinned: string | undefined): Promise<string | undefined> {
  const bundle = process.env.AWS_CA_BUNDLE;
  return pinned ?? (bundle ? readPemFile(bundle) : undefined);
}

export const stsServerOf = async ({ origin, region, ca }: Server): Promise<StsServer> => ({
  endpoint: new URL(origin),
  region,
  ca: await trustedCa(ca),
});
