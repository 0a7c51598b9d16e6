/**
 * The credentials of `lockholm volume connect`, which may run for months. A disk works while its credential
 * does, so the command keeps reading the profile, and tells the user if a session cannot be renewed.
 */
import type { Environment } from '@lockholm/aws-profiles/files';
import { RENEW_BEFORE_MS } from '@lockholm/aws-profiles/session';
import { type CredentialSource, firstSourceOf } from '@lockholm/aws-profiles/source';
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { decodeSession } from '@lockholm/platform/auth/session';
import { type Profile, type ProfileOptions, reloadCredentials } from '../../client/api-profile.ts';
import { REFUSED_VARIABLE, readLogin } from '../login/state.ts';

/**
 * How often the profile is read while the disk works, and how often cached credentials are dropped at most.
 * Either may run a `credential_process`, and yield a session that takes up one of the volume's 100 keys.
 */
export const FOLLOW_MS = 20_000;

const claimsOf = ({ sessionToken = '' }: AwsCredentials) => decodeSession(sessionToken);

/** Returns when a session expires, in milliseconds since the epoch, or Infinity for a long-term access key. */
export const expiryOf = (credentials: AwsCredentials): number =>
  (claimsOf(credentials)?.expires ?? Infinity) * 1000;

/** Whether a session should have been renewed by now. */
export const isExpiring = (credentials: AwsCredentials): boolean =>
  expiryOf(credentials) - Date.now() < RENEW_BEFORE_MS - FOLLOW_MS;

/**
 * A profile of which only the credentials are read again. Its endpoint, Region and CA stay, because the
 * volume does not move when the user points the profile elsewhere.
 */
export class FollowedProfile {
  readonly #first: Profile;
  readonly #options: ProfileOptions;
  /** The environment under which credentials are cached. Replacing it drops them. */
  #env: Environment = process.env;
  #droppedAt = -Infinity;
  #last: AwsCredentials;
  #isRefused = false;

  constructor(first: Profile, options: ProfileOptions) {
    this.#first = first;
    this.#options = options;
    this.#last = first.credentials;
  }

  /** Returns a profile that signs with exactly these credentials. */
  with(credentials: AwsCredentials): Profile {
    return { ...this.#first, credentials, renew: undefined };
  }

  /** Records that the server has refused a call, so that the credentials are not reused. */
  noteRefusal(): void {
    this.#isRefused = true;
  }

  /** Returns the profile with its present credentials. Rejects if it has none. */
  async reload(): Promise<Profile> {
    // Credentials from a `credential_process` would be cached forever if they have no expiration.
    const isOutdated =
      this.#first.source?.kind === 'process' &&
      (this.#last.sessionToken === undefined || isExpiring(this.#last));
    if ((this.#isRefused || isOutdated) && performance.now() - this.#droppedAt >= FOLLOW_MS) {
      this.#env = { ...process.env, ...(this.#isRefused && { [REFUSED_VARIABLE]: '1' }) };
      this.#droppedAt = performance.now();
      this.#isRefused = false;
    }
    this.#last = await reloadCredentials(this.#first, this.#options, this.#env).catch((error: unknown) => {
      // STS may have refused the session with which the profile assumes its role.
      this.noteRefusal();
      throw error;
    });
    return this.with(this.#last);
  }
}

/**
 * Returns when a disk that uses this profile will pause, in milliseconds since the epoch. Returns undefined
 * if the credentials do not expire, or may be renewed without the user.
 */
export async function findPauseTime({ credentials, source, endpoint }: Profile): Promise<number | undefined> {
  if (credentials.sessionToken === undefined) return undefined;
  const time =
    source === undefined || needsMfaCode(source) ? 0 : await findLastRenewal(source, credentials, endpoint);
  const pause = Math.max(time, expiryOf(credentials));
  return Number.isFinite(pause) ? pause : undefined;
}

const needsMfaCode = (source: CredentialSource): boolean =>
  source.kind === 'role' && (Boolean(source.role.SerialNumber) || needsMfaCode(source.source));

/** Returns until when `source`, which has given `session`, can give new sessions. */
async function findLastRenewal(
  source: CredentialSource,
  session: AwsCredentials,
  { origin }: URL,
): Promise<number> {
  const first = firstSourceOf(source);
  if ('credentials' in first) return expiryOf(first.credentials);
  const signInEnds = claimsOf(session)?.signInEnds;
  if (first.kind !== 'process' || signInEnds === undefined) return Infinity;
  const tokens = (await readLogin(origin))?.tokens;
  return tokens !== undefined && tokens.refreshToken === undefined ? signInEnds * 1000 : Infinity;
}

/** Returns the notice of a coming pause. It follows the id of the volume. */
export const pauseText = (time: number): string =>
  `will pause at ${isoTime(time)}, when its session expires. Reads and writes then wait until the profile has new credentials. If they are in environment variables, unmount before that time, because the command cannot see a change to those.`;
