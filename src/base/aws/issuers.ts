/** OpenID Connect issuers, whose tokens AssumeRoleWithWebIdentity exchanges for a role. */

/** Returns the name of an issuer in IAM's providers and condition keys: its URL without the scheme. */
export const providerName = (issuer: string): string => issuer.replace(/^https?:\/\//, '').replace(/\/$/, '');

/**
 * An item of the setting `web-identity-keys`. Kubernetes clusters all have the same issuer by default, so the
 * issuer does not identify one. The issuer and the account together do.
 */
export interface IssuerFile {
  /** As in the `iss` of its tokens. */
  readonly issuer: string;
  /** The absolute path of its public keys, as a JWK Set (RFC 7517, section 5). */
  readonly file: string;
  /** The only accounts whose roles its tokens can assume. */
  readonly accounts: readonly string[];
  /** The party in the custody declarations that supplied the file. */
  readonly suppliedBy?: string;
  /** The text of the file. A server reads it at each start and reload; other commands do not. */
  readonly content?: string;
}
