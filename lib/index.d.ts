export interface StartOptions {
  /** An init file with the keys, users and buckets that exist after the start and after each reset. */
  readonly init?: string | URL | undefined;
  /** More flags for `lockholm serve`. Paths in them must be absolute. */
  readonly args?: readonly string[] | undefined;
}

/** A running server. It can be passed to a client of the AWS SDK as its configuration. */
export interface Lockholm {
  /** Such as `http://127.0.0.1:41234`. */
  readonly endpoint: string;
  readonly region: string;
  /** The root user of account 000000000000. */
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Deletes everything but HSM clusters, and applies the init file again. */
  reset(): Promise<void>;
  /** Stops the server and deletes its data. It may be called more than once. */
  stop(): Promise<void>;
}

/**
 * Starts `lockholm serve --dev` on a free port of the loopback address, with temporary data, and resolves
 * when it is ready. The server checks no signatures. It ignores `LOCKHOLM_...` variables and the project's
 * `lockholm.yaml`.
 */
export function start(options?: StartOptions): Promise<Lockholm>;
