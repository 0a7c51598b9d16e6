/**
 * Finds the public keys of OpenID Connect issuers: in the operator's files, or at the issuer (OpenID Connect
 * Discovery 1.0, section 4). An issuer may misbehave, so response time and size are limited and redirects are
 * refused.
 */

import type { IssuerFile } from '@lockholm/base/aws/issuers';
import type { Clock } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import { ConnectionError } from '@lockholm/base/net/connection-error';
import { createFetch, type Fetch } from '@lockholm/base/net/fetch';
import type { Route } from '@lockholm/base/net/outgoing';
import { parseJson } from '@lockholm/base/text/parse-json';
import {
  discoveryUrlOf,
  ISSUER_LIMITS,
  type IssuerAccess,
  issuerRoute,
  keysUrlIn,
  withoutSlash,
} from '@lockholm/platform/service/issuer-route';
import type { ServiceSettings } from '@lockholm/platform/service/platform';
import {
  createLocalJWKSet,
  createRemoteJWKSet,
  customFetch,
  errors,
  type JSONWebKeySet,
  type JWTVerifyGetKey,
} from 'jose';
import { invalidToken, issuerFailed } from '../errors.ts';

/** How long the discovered URL of an issuer's keys is cached. */
const DISCOVERY_MS = 3_600_000;
/**
 * An unknown key id triggers a refetch. Any client can invent ids, so refetches are at least this far apart.
 */
const COOLDOWN_MS = 1_000;
/** The most entries in a key's `key_ops`. RFC 7517, section 4.3, defines eight operations. */
const MAX_KEY_OPERATIONS = 8;

export type IssuerSettings = Pick<ServiceSettings, 'webIdentityIssuers' | 'webIdentityKeys'> & IssuerAccess;

interface Discovered {
  readonly keys: Promise<JWTVerifyGetKey>;
  readonly until: number;
}

/** Caches one key set per issuer. Failed discoveries are not cached. */
export class IssuerKeys {
  readonly #clock: Clock;
  readonly #known = new Map<string, Discovered>();
  /**
   * The parsed key files. A configuration reload replaces the IssuerFile objects, which invalidates these
   * entries.
   */
  readonly #fromFiles = new WeakMap<IssuerFile, JWTVerifyGetKey>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns a function that loads the keys which the operator trusts for an issuer in an account, or
   * undefined if there are none. That function rejects with IDPCommunicationError or InvalidIdentityToken.
   */
  find(
    settings: IssuerSettings,
    issuer: string,
    account: string | undefined,
  ): (() => Promise<JWTVerifyGetKey>) | undefined {
    const { webIdentityIssuers, webIdentityKeys } = settings;
    const isIssuer = (url: string) => withoutSlash(url) === withoutSlash(issuer);
    const file = webIdentityKeys.find(
      (each) => isIssuer(each.issuer) && each.accounts.includes(account ?? ''),
    );
    if (file !== undefined) return async () => this.#fromFiles.getOrInsertComputed(file, keysOfFile);
    return webIdentityIssuers.some(isIssuer) ? () => this.fetch(settings, issuer) : undefined;
  }

  /**
   * Returns the keys that the issuer itself publishes. The caller MUST have checked that the settings allow
   * this issuer.
   */
  fetch(settings: IssuerAccess, issuer: string): Promise<JWTVerifyGetKey> {
    const route = issuerRoute(settings, issuer);
    // A cached key set keeps its route, so it is not used after the allowed hosts or the CA have changed.
    const name = `${issuer} ${settings.issuerKeyHosts} ${route.ca}`;
    const now = this.#clock.now();
    const known = this.#known.get(name);
    if (known !== undefined && known.until > now) return known.keys;
    const keys = discover(issuer, this.clientFor(route));
    this.#known.set(name, { keys, until: now + DISCOVERY_MS });
    keys.catch(() => this.#known.delete(name));
    return keys;
  }

  /** Returns the client that reads an issuer's documents. The fuzzer replaces it. */
  clientFor(route: Route): Fetch {
    return createFetch(route, ISSUER_LIMITS);
  }
}

/**
 * Returns the RSA and EC keys of a JWK Set, except those that list too many operations. For every token, even
 * a forged one, `jose` checks each key's operations for duplicates, which takes quadratic time. Throws
 * InvalidIdentityToken if the text is not a JWK Set.
 */
function parseKeySet(text: string): JSONWebKeySet {
  const { keys } = Object(parseJson(text));
  if (!Array.isArray(keys)) throw invalidToken("The issuer's keys are not a JSON Web Key Set.");
  const hasManyOperations = (list: unknown) => Array.isArray(list) && list.length > MAX_KEY_OPERATIONS;
  return { keys: keys.filter((key) => ['RSA', 'EC'].includes(key?.kty) && !hasManyOperations(key.key_ops)) };
}

function keysOfFile({ issuer, content }: IssuerFile): JWTVerifyGetKey {
  const keys = createLocalJWKSet(content === undefined ? { keys: [] } : parseKeySet(content));
  return (header, token) =>
    keys(header, token).catch((error: unknown) => {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
      throw invalidToken(
        `The token's key is not in this account's file for ${issuer}. If the issuer has a new key, ask the ` +
          'operator to replace the file of web-identity-keys, and to run lockholm admin reload.',
      );
    });
}

async function discover(issuer: string, send: Fetch): Promise<JWTVerifyGetKey> {
  const discoveryUrl = discoveryUrlOf(issuer);
  const response = await fetchDocument(send, discoveryUrl);
  const uri = keysUrlIn(await response.json().catch(() => undefined), issuer);
  if (uri === undefined) throw invalidToken(`${discoveryUrl} does not describe the issuer ${issuer}.`);
  return createRemoteJWKSet(uri, {
    timeoutDuration: ISSUER_LIMITS.timeoutMs,
    cooldownDuration: COOLDOWN_MS,
    [customFetch]: async (url, init) => {
      const published = await fetchDocument(send, url, init);
      return Response.json(parseKeySet(await published.text()));
    },
  });
}

/** Fetches a document from the issuer. Rejects with IDPCommunicationError, which clients retry. */
async function fetchDocument(send: Fetch, url: string, init?: RequestInit): Promise<Response> {
  try {
    const response = await send(url, init);
    if (response.status !== 200) throw new Error(`status ${response.status}`);
    return response;
  } catch (error) {
    throw issuerFailed(`${url} of the identity provider could not be read: ${reasonOf(error)}`);
  }
}

/** Describes a failure for any client, so without naming the proxy. `lockholm doctor` shows the details. */
function reasonOf(error: unknown): string {
  const code = error instanceof ConnectionError ? error.code : undefined;
  if (code === 'EPROXY') return 'the server’s proxy did not connect to it';
  if (code === 'EUNLISTED')
    return 'ask the server’s operator to add its host to the setting issuer-key-hosts';
  return messageOf(error);
}
