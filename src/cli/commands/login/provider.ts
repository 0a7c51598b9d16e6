/**
 * The OpenID Connect client of `lockholm login`, built on openid-client. That library's errors carry the
 * provider's response, including the user's OAuth tokens. So they are never passed to other code, not even as
 * the cause of a Failure.
 */

import { messageOf } from '@lockholm/base/errors';
import { ConnectionError, type ConnectionErrorCode } from '@lockholm/base/net/connection-error';
import { createFetch } from '@lockholm/base/net/fetch';
import { crossesNetworkInPlaintext } from '@lockholm/base/net/loopback';
import { commandRoute } from '@lockholm/base/net/outgoing';
import { printable } from '@lockholm/base/text/printable';
import * as client from 'openid-client';
import { Unavailable } from '../../client/sts-client.ts';
import { Failure } from '../../terminal/failure.ts';
import type { Provider, Tokens } from './state.ts';

const TIMEOUT_SECONDS = 15;
/** The seconds by which the provider's clock may differ. The server has the same tolerance. */
const CLOCK_TOLERANCE = 300;

export type Connection = client.Configuration;
type TokenResponse = client.TokenEndpointResponse & client.TokenEndpointResponseHelpers;

/** The provider no longer accepts the refresh token, so the person must sign in again. */
export class LoginEnded extends Failure {}

/** Reads the provider's metadata. Rejects with a Failure. */
export async function connect({ issuer, clientId, clientSecret, ca }: Provider): Promise<Connection> {
  const send: client.CustomFetch = async (address, { method, headers, body, signal }) => {
    const url = new URL(address);
    if (crossesNetworkInPlaintext(url)) throw new Error(`${url.origin} has no TLS`);
    const form = body instanceof URLSearchParams ? body : null;
    return createFetch(commandRoute(ca))(address, { method, headers, body: form, signal: signal ?? null });
  };
  const metadata = {
    ...(clientSecret && { client_secret: clientSecret }),
    [client.clockTolerance]: CLOCK_TOLERANCE,
  };
  const connection = await client
    .discovery(new URL(issuer), clientId, metadata, undefined, {
      [client.customFetch]: send,
      timeout: TIMEOUT_SECONDS,
      // Allow plain HTTP in the library, because `send` refuses it unless the issuer is on this machine.
      execute: issuer.startsWith('http:') ? [client.allowInsecureRequests] : [],
    })
    .catch((error: unknown) => {
      throw isMismatch(error) ? wrongIssuer(issuer) : explain(issuer, error);
    });
  // Compare the issuer again. The library skips that check for some addresses, and the user has agreed to
  // this issuer only.
  if (connection.serverMetadata().issuer !== issuer) throw wrongIssuer(issuer);
  return connection;
}

const isMismatch = (error: unknown): boolean =>
  error instanceof client.ClientError && error.code === 'OAUTH_JSON_ATTRIBUTE_COMPARISON_FAILED';

const wrongIssuer = (issuer: string): Failure =>
  new Failure(
    `The provider at ${issuer} calls itself otherwise: the server's operator must correct sign-in.`,
  );

/**
 * Returns the scopes to request. It includes only those that the provider lists, because providers refuse
 * other scopes.
 */
function scopeFor(connection: Connection): string {
  const { scopes_supported: supported = ['email', 'profile'] } = connection.serverMetadata();
  const optional = ['email', 'profile', 'groups', 'offline_access'];
  return ['openid', ...optional.filter((scope) => supported.includes(scope))].join(' ');
}

/** Returns the parameters of PKCE (RFC 7636) for the first request, and the secret for the second. */
export async function createProof() {
  const verifier = client.randomPKCECodeVerifier();
  const code_challenge = await client.calculatePKCECodeChallenge(verifier);
  return { verifier, challenge: { code_challenge, code_challenge_method: 'S256' } };
}

/** Returns the tokens of a response to a request for `scope`, or undefined if it has no ID token. */
function tokensOf(response: TokenResponse, scope: string): Tokens | undefined {
  const claims = response.claims();
  if (response.id_token === undefined || claims === undefined) return undefined;
  return {
    idToken: response.id_token,
    subject: claims.sub,
    issued: claims.iat * 1000,
    expires: claims.exp * 1000,
    refreshToken: response.refresh_token,
    scope: response.scope || scope,
  };
}

/** Runs a flow that signs the person in. Rejects with a Failure. */
export async function runFlow(
  connection: Connection,
  flow: (scope: string) => Promise<TokenResponse>,
): Promise<Tokens> {
  const { issuer } = connection.serverMetadata();
  const scope = scopeFor(connection);
  const response = await flow(scope).catch((error: unknown) => {
    throw explain(issuer, error);
  });
  const tokens = tokensOf(response, scope);
  if (tokens !== undefined) return tokens;
  throw new Failure(
    `${issuer} has sent no ID token: its administrator must allow the client the scope openid.`,
  );
}

/** Returns new tokens of the same person. Rejects with LoginEnded, Unavailable or another Failure. */
export async function refresh(provider: Provider, refreshToken: string, old: Tokens): Promise<Tokens> {
  const { issuer } = provider;
  const connection = await connect(provider);
  // Repeat the scopes, because some providers omit claims otherwise.
  const response = await client
    .refreshTokenGrant(connection, refreshToken, { scope: old.scope })
    .catch((error: unknown) => {
      if (!isRefusal(error)) throw explain(issuer, error);
      // Show only the error code, because the description may contain the refresh token.
      const code = printable(error.error.slice(0, 40));
      // Only `invalid_grant` invalidates the token (RFC 6749, section 5.2). After any other error, it may
      // work again.
      if (code === 'invalid_grant') throw new LoginEnded(`${issuer} has ended your login (${code})`);
      throw new Unavailable(
        `${issuer} does not renew your login (${code}): ask its administrator to check the client, or run lockholm login.`,
      );
    });
  const tokens = tokensOf(response, old.scope);
  if (tokens === undefined) throw new LoginEnded(`${issuer} does not renew ID tokens`);
  // The subject must not change (OpenID Connect Core 1.0, section 12.2).
  if (tokens.subject !== old.subject) throw new LoginEnded(`${issuer} has answered for another person`);
  return { ...tokens, refreshToken: tokens.refreshToken ?? refreshToken };
}

/** Revokes a refresh token (RFC 7009). Returns false if the provider does not offer that. */
export async function revoke(provider: Provider, refreshToken: string): Promise<boolean> {
  const connection = await connect(provider);
  if (connection.serverMetadata().revocation_endpoint === undefined) return false;
  await client
    .tokenRevocation(connection, refreshToken, { token_type_hint: 'refresh_token' })
    .catch((error) => {
      throw explain(provider.issuer, error);
    });
  return true;
}

const isRefusal = (error: unknown): error is client.ResponseBodyError =>
  error instanceof client.ResponseBodyError &&
  error.status !== 429 &&
  error.status < 500 &&
  !['temporarily_unavailable', 'server_error'].includes(error.error);

/** Converts an error of the library to a Failure that has advice and no tokens. */
function explain(issuer: string, error: unknown): Failure {
  if (error instanceof Failure) return error;
  if (isRefusal(error) || error instanceof client.AuthorizationResponseError) {
    const description = error instanceof client.AuthorizationResponseError && error.error_description;
    const reason = printable(`${error.error}${description ? `: ${description}` : ''}`.slice(0, 300));
    return new Failure(
      `${issuer} has refused the sign-in (${reason}): try again, or ask its administrator to check your account and the client.`,
    );
  }
  if (error instanceof client.ClientError && error.code === 'OAUTH_JWT_TIMESTAMP_CHECK_FAILED')
    return new Failure(
      `A new token of ${issuer} is not valid at ${new Date().toISOString()}: correct this machine's clock, or have the provider's corrected.`,
    );
  // The cause's message is safe to show. The library wraps network errors and failed checks, whose messages
  // contain no token.
  const cause = error instanceof client.ClientError && error.cause instanceof Error ? error.cause : error;
  const advice =
    (cause instanceof ConnectionError && ADVICE[cause.code]) || 'try again, or ask its administrator';
  return new Unavailable(`${issuer} cannot be used (${printable(messageOf(cause))}): ${advice}.`);
}

const ADVICE: Partial<Record<ConnectionErrorCode, string>> = {
  EUNTRUSTED: "if it has a private CA, the server's operator must set sign-in-ca",
  EPROXY: 'check HTTPS_PROXY and NO_PROXY',
};
