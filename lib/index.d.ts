/**
 * Starts and stops a temporary Lockholm server from a JavaScript test suite.
 *
 * @packageDocumentation
 */

/** The options of {@link start}. */
export interface StartOptions {
  /**
   * An init file, which declares the keys, users and buckets to create at the start and after each
   * {@link Lockholm.reset}. It is either a `file:` URL or a path. A relative path is resolved against the
   * current working directory.
   *
   * @example
   * ```js
   * const lockholm = await start({ init: new URL('init.yaml', import.meta.url) });
   * ```
   */
  readonly init?: string | URL | undefined;
  /**
   * Additional command-line arguments for `lockholm serve`, one array element for each. Paths in them must be
   * absolute, because the server runs in another working directory.
   */
  readonly args?: readonly string[] | undefined;
}

/**
 * A running server. The object can be passed to an AWS SDK client as its configuration.
 *
 * @example
 * ```js
 * const kms = new KMSClient(lockholm);
 * ```
 */
export interface Lockholm {
  /** The URL at which the server serves all of its APIs, such as `http://127.0.0.1:41234`. */
  readonly endpoint: string;
  /** The Region for clients to use, which is always `us-east-1`. */
  readonly region: string;
  /** Credentials that act as the root user of account 000000000000. Both values are `test`. */
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /**
   * Deletes all resources except HSM clusters, and then applies the init file again, if there is one. The
   * server keeps running at the same endpoint.
   *
   * @throws Error if the server cannot be reached or the reset fails. In the second case, the message
   * includes
   *   the server's response.
   *
   * @example
   * ```js
   * beforeEach(() => lockholm.reset());
   * ```
   */
  reset(): Promise<void>;
  /**
   * Stops the server and deletes its data. It is safe to call this more than once. The server also stops if
   * the calling process exits or is killed.
   *
   * @returns A promise that resolves when the server's process has exited.
   *
   * @example
   * ```js
   * afterAll(() => lockholm.stop());
   * ```
   */
  stop(): Promise<void>;
}

/**
 * Starts a development server (`lockholm serve --dev`) as a child process, with temporary data and without
 * the web console. Each server listens on a free port of 127.0.0.1, so test files can run in parallel.
 *
 * The server enforces policies, but it does not verify request signatures, so use it only for tests. It
 * ignores `LOCKHOLM_*` environment variables and the project's `lockholm.yaml`, which may name real storage.
 *
 * @returns The server, once it is ready for requests. Call {@link Lockholm.stop} when you are done, because a
 *   running server keeps the calling process alive.
 * @throws TypeError if `options` has an unknown member.
 * @throws Error if the server cannot be spawned, or exits before it is ready. In the second case, the message
 *   includes the end of the server log.
 *
 * @example
 * ```js
 * import { CreateKeyCommand, KMSClient } from '@aws-sdk/client-kms';
 * import { start } from 'lockholm';
 *
 * const lockholm = await start();
 * try {
 *   const kms = new KMSClient(lockholm);
 *   const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
 *   console.log(KeyMetadata.Arn);
 * } finally {
 *   await lockholm.stop();
 * }
 * ```
 */
export function start(options?: StartOptions): Promise<Lockholm>;
