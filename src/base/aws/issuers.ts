/** OpenID Connect issuers, whose tokens AssumeRoleWithWebIdentity exchanges for a role. */

/** Returns the name of an issuer in IAM's providers and condition keys: its URL without the scheme. */
export const providerName = (issuer: string): string => issuer.replace(/^https?:\/\//, '').replace(/\/$/, '');

/**
 * An item of the setting `web-identity-keys`: an issuer whose public keys are read from a file. All
 * Kubernetes clusters have the same issuer URL by default, so a cluster is identified by the issuer together
 * with the account.
 */
export interface IssuerFile {
  /** The issuer's URL, as in the claim `iss` of its tokens. */
  readonly issuer: string;
  /** The absolute path of its public keys, as a JWK Set (RFC 7517, section 5). */
  readonly file: string;
  /** The only accounts whose roles its tokens can assume. */
  readonly accounts: readonly string[];
  /**
   * The person or organization that supplied the file, as named in the declarations for the custody report.
   */
  readonly suppliedBy?: string;
  /** The text of the file. A server reads it at each start and reload; other commands do not. */
  readonly content?: string;
}
