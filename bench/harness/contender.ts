/** A server to benchmark: how to install it, start it and authenticate to it. */
import type { Credentials } from './requests.ts';

export interface Command {
  readonly program: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface Contender {
  readonly name: string;
  /** A description that is printed when the server starts. */
  readonly about: string;
  /** Installs the server into bench/.cache if necessary. Rejects with the reason if it is unavailable. */
  install(): Promise<void>;
  /**
   * Returns the command that serves on 127.0.0.1:`port`, with its data in the empty `folder`. `checkout` has
   * the source of the Lockholm to measure.
   */
  command(port: number, folder: string, checkout: string): Command;
  /** If it is set, the server speaks TLS with this self-signed certificate, in PEM. */
  readonly ca?: string;
  /** A path that responds with a status below 500 once the server is ready. */
  readonly readyPath: string;
  /** Returns the credentials to sign with. Undefined for a server that does not speak the APIs of AWS. */
  readonly credentials: ((folder: string) => Credentials) | undefined;
}

/** Returns placeholder credentials, for servers that accept any. */
export const anyCredentials = (): Credentials => ({ accessKeyId: 'bench', secretAccessKey: 'bench' });
