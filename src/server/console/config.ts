/** What the console's page is told before sign-in, at /console.json. It is public, so it MUST hold no secret. */
export interface ConsoleConfig {
  /** Empty if every Region is served. */
  readonly regions: readonly string[];
}
