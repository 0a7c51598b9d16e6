/** The handle of a running server, which `serve` returns to the command that started it. */

export interface RunningServer {
  /** Resolves when clients can connect, for the first time. */
  readonly ready: Promise<ServerSummary>;
  /** Resolves when all processes have stopped. */
  readonly stopped: Promise<Stopped>;
}

export interface Stopped {
  readonly exitCode: number;
  /** Why the server could not start or continue, and what to do. */
  readonly refusal: string | undefined;
}

export interface ServerSummary {
  readonly version: string;
  readonly endpoint: string;
  readonly consoleUrl?: string | undefined;
  /** Absolute paths. */
  readonly data: string;
  readonly seal: string;
  readonly sealBesideData: boolean;
  /** Any access key is accepted. */
  readonly dev: boolean;
  /** Certificate authority that clients have to trust. */
  readonly caBundle?: string;
  /** The command with which users sign in, if single sign-on is configured. */
  readonly login?: string;
}
