/**
 * The configuration that the web console loads from /console.json before sign-in. It is public, so it MUST
 * NOT contain a secret.
 */
export interface ConsoleConfig {
  /** The Regions that the server serves. Empty if it serves every Region. */
  readonly regions: readonly string[];
  /** Present if users can sign in by OpenID Connect. */
  readonly oidc?: OidcConfig;
  /**
   * The shell command that puts `lockholm` on the PATH. Present only if the server runs from a source
   * checkout, and the console listens on loopback.
   */
  readonly exports?: string;
}

export interface OidcConfig {
  readonly issuer: string;
  readonly clientId: string;
  /** The account whose roles users can choose from. */
  readonly account: string;
}
