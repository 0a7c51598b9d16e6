/** The handle of a running server, which `serve` returns to the command that started it. */

export interface RunningServer {
  /** Resolves the first time that clients can connect. */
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
  /** The absolute path of the data folder. `seal` is an absolute path too. */
  readonly data: string;
  readonly seal: string;
  readonly sealBesideData: boolean;
  /** Whether the server runs with `--dev`, and so accepts any access key. */
  readonly dev: boolean;
  /** The file of the certificate authority that clients must trust. */
  readonly caBundle?: string;
  /** The command with which users sign in, if single sign-on is configured. */
  readonly login?: string;
}
