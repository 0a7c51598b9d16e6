/**
 * Starts and supervises a broker (main.ts), the child process that loads the PKCS #11 module of a hardware
 * HSM.
 */
import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { defaultBackoff } from '@lockholm/base/processes/backoff';
import { Child } from '@lockholm/base/processes/child';
import { hardened } from '@lockholm/base/processes/hardening';
import { killHung, type LivenessTimes } from '@lockholm/base/processes/liveness';
import { makePair } from '@lockholm/base/processes/socket-pair';
import { programFile } from '@lockholm/base/program-file';
import type { Log } from '@lockholm/base/wire/process-log';
import type { TokenSettings } from '../../pkcs11/token.ts';

/**
 * The IPC messages to a broker. `connect` carries a socket. The answer to `ping` is the broker's only
 * message.
 */
export type ToBroker =
  { readonly type: 'connect'; readonly settings: TokenSettings } | { readonly type: 'ping' };

const FLAGS = ['--disable-warning=ExperimentalWarning'];
/** A module that blocks for 8 s, or spins for 30 s, counts as hung. */
const LIVENESS: LivenessTimes = { everyMs: 2_000, silentTurns: 4, busyTurns: 15 };

/** Runs one broker on demand. A broker that hangs is killed, and the next `connect` starts a new one. */
export class BrokerProcess {
  readonly #name: string;
  readonly #log: Log;
  readonly #liveness: LivenessTimes;
  #child: Child | undefined;

  constructor(name: string, log: Log, liveness = LIVENESS) {
    this.#liveness = liveness;
    this.#name = `broker of ${name}`;
    this.#log = log;
  }

  /** Resolves with a paused socket to the broker. A broker that is running keeps its settings. */
  async connect(settings: TokenSettings): Promise<Socket> {
    const [given, kept] = await makePair();
    this.#child ??= this.#start(settings);
    this.#child.send({ type: 'connect', settings } satisfies ToBroker, given);
    return kept;
  }

  /** Ends the broker at once, even if its module hangs. */
  kill(): void {
    this.#child?.kill();
  }

  #start({ environment = {} }: TokenSettings): Child {
    const child = new Child(
      {
        name: this.#name,
        // The broker is not sandboxed, because Node's sandbox does not apply to native code.
        spawn: () =>
          spawn(process.execPath, hardened([...FLAGS, programFile('keys/hsm-host/broker/main')]), {
            cwd: '/',
            env: environment,
            stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
          }),
        failed: () => undefined,
        message: () => liveness.answered(),
        ended: (code) => {
          liveness.stop();
          this.#child = undefined;
          if (code !== 0) this.#log('broker-ended', { child: this.#name, end: code ?? 'signal' });
          return false;
        },
      },
      defaultBackoff,
      this.#log,
    );
    const ask = (): void => child.send({ type: 'ping' } satisfies ToBroker);
    const liveness = killHung(this.#name, child, { log: this.#log, ask }, this.#liveness);
    child.start();
    liveness.watch();
    return child;
  }
}
