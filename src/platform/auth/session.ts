/**
 * Issues and decodes temporary credentials (STS sessions).
 *
 * Sessions are not stored. The session token contains the claims, and the engine process derives the secret
 * from the token (docs/internals/formats/keys.md#session-tokens). The permissions of the role or user are
 * looked up on every call.
 */

import type { Caller, SessionClaims } from '@lockholm/base/aws/call';
import { parseAccountId, rootArn } from '@lockholm/base/ids';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { newAccessKeyId, SESSION_ID_PREFIX } from './access-keys.ts';
import { entityArn, type Role, type User } from './directory/entity.ts';
import { credentialOriginOf } from './people.ts';
import { expired } from './signature-errors.ts';
import { SKEW_MS } from './sigv4/time.ts';

/** Identifies the version of the token format. */
const PREFIX = 'LKS1.';
/** The maximum token length in characters. All request headers together are limited to 16 KiB. */
export const MAX_TOKEN = 6144;

/** Matches the claim `source`: the id of a role or user, or the empty string for the account's root. */
const ENTITY_ID = /^[A-Z0-9]{0,64}$/;

const HOUR_MS = 3_600_000;
const MAX_DURATION_MS = 36 * HOUR_MS;
/** The longest session that STS issues, by type. */
const MAX_DURATIONS_MS: Readonly<Record<SessionClaims['type'], number>> = {
  Root: HOUR_MS,
  AssumedRole: 12 * HOUR_MS,
  IAMUser: MAX_DURATION_MS,
  FederatedUser: MAX_DURATION_MS,
};

/**
 * The server's keys from which the secrets of sessions are derived: the current key, then the previous key if
 * it is kept. `created` is in milliseconds since the epoch.
 */
export type SessionKeys = readonly { readonly id: number; readonly created: number }[];

/** Returns the session token. The claims are encoded, not encrypted, so the client can read them. */
export const encodeSession = (claims: SessionClaims): string =>
  PREFIX + Buffer.from(JSON.stringify(claims)).toString('base64url');

/** Adds a padding claim, so that the token has at least `minimumSize` characters. */
export function padSession(
  claims: Omit<SessionClaims, 'accessKeyId'>,
  minimumSize: number,
): Omit<SessionClaims, 'accessKeyId'> {
  const missing = minimumSize - encodeSession({ accessKeyId: 'ASIA0000000000000000', ...claims }).length;
  // Base64 encodes three bytes as four characters.
  return missing > 0 ? { ...claims, padding: ' '.repeat(Math.ceil((missing * 3) / 4)) } : claims;
}

/**
 * Returns the input from which the engine derives the secret: the token's bytes, exactly as the client sent
 * them.
 */
export const claimsBytes = (token: string): Uint8Array => Buffer.from(token, 'latin1');

/**
 * Returns the claims of a token, or undefined if it is malformed. They MUST NOT be trusted until a request
 * signature verifies under the secret derived from the token.
 */
export function decodeSession(token: string): SessionClaims | undefined {
  if (!token.startsWith(PREFIX) || token.length > MAX_TOKEN) return undefined;
  // URLs and forms can carry characters above U+00FF. Base64 decoding skips them, but `claimsBytes` keeps
  // their low byte, so a client could rewrite its claims without changing its secret.
  if (/[^!-~]/.test(token)) return undefined;
  try {
    const claims: unknown = JSON.parse(Buffer.from(token.slice(PREFIX.length), 'base64url').toString());
    return isSessionClaims(claims) ? claims : undefined;
  } catch {
    return undefined;
  }
}

/** Checks only the claims that are read before signature verification, which then authenticates the rest. */
function isSessionClaims(value: unknown): value is SessionClaims {
  const { accessKeyId, key, type, account, source, issued, expires } = (value ?? {}) as Partial<
    Record<string, unknown>
  >;
  return (
    typeof accessKeyId === 'string' &&
    typeof key === 'number' &&
    typeof type === 'string' &&
    Object.hasOwn(MAX_DURATIONS_MS, type) &&
    typeof account === 'string' &&
    parseAccountId(account) !== undefined &&
    typeof source === 'string' &&
    ENTITY_ID.test(source) &&
    typeof issued === 'number' &&
    typeof expires === 'number'
  );
}

/**
 * Returns whether a session may be used at `now` (ms since the epoch). An attacker with a stolen session key
 * chooses the claims, so this also refuses times that STS could not have issued under that key.
 */
export function isSessionLive(claims: SessionClaims, [current, previous]: SessionKeys, now: number): boolean {
  const issued = claims.issued * 1000;
  const expires = claims.expires * 1000;
  const maxDuration = MAX_DURATIONS_MS[claims.source === '' ? 'Root' : claims.type];
  const isInTime = issued <= now + SKEW_MS && now < expires && expires - issued <= maxDuration;
  if (!isInTime || current === undefined) return false;
  if (claims.key === current.id) return true;
  if (previous === undefined || claims.key !== previous.id) return false;
  return issued <= current.created + SKEW_MS && now < current.created + MAX_DURATION_MS;
}

export interface NewSession {
  readonly claims: SessionClaims;
  readonly token: string;
  /** The secret access key. It must be shown only once, and never stored or logged. */
  readonly secret: string;
}

/** Issues temporary credentials with a new access key id. The caller MUST have authorized the claims. */
export async function newSession(
  engine: Engine,
  claims: Omit<SessionClaims, 'accessKeyId'>,
): Promise<NewSession> {
  const complete = { accessKeyId: newAccessKeyId(SESSION_ID_PREFIX), ...claims };
  const token = encodeSession(complete);
  const { secret } = await engine.call('sessionSecret', { keyId: claims.key, claims: claimsBytes(token) });
  return { claims: complete, token, secret };
}

/**
 * Returns the caller for a session. `source` is the current row of its role or user, or undefined for a root
 * user.
 */
export function sessionCaller(claims: SessionClaims, source: Role | User | undefined): Caller {
  const { type, account, name = '', accessKeyId } = claims;
  const sts = (resource: string): string => `arn:aws:sts::${account}:${resource}`;
  const id = source?.id ?? account;
  const common = {
    type,
    account,
    accessKeyId,
    session: claims,
    ...credentialOriginOf(claims),
  };
  if (type === 'AssumedRole')
    return {
      ...common,
      arn: sts(`assumed-role/${source?.name}/${name}`),
      principalId: `${id}:${name}`,
      rolePath: source?.path ?? '/',
    };
  if (type === 'FederatedUser')
    return { ...common, arn: sts(`federated-user/${name}`), principalId: `${account}:${name}` };
  return { ...common, arn: source ? entityArn('user', source) : rootArn(account), principalId: id };
}

/** Throws ExpiredTokenException unless the session is live. */
export function requireLiveSession(claims: SessionClaims, keys: SessionKeys, now: number): void {
  if (isSessionLive(claims, keys, now)) return;
  throw expired(now < claims.expires * 1000 && !keys.some(({ id }) => id === claims.key));
}
