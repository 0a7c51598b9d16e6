/**
 * The options and the interface of the supervisor, the main process that starts and restarts the others.
 * supervisor.ts implements the interface.
 */
import type { BackoffOptions } from '@lockholm/base/processes/backoff';
import type { LaunchPlan } from '@lockholm/base/processes/confinement';
import type { LivenessTimes } from '@lockholm/base/processes/liveness';
import type { JsonObject } from '@lockholm/base/text/json';
import type { Log } from '@lockholm/base/wire/process-log';
import type { Lane } from '@lockholm/keys/engine/protocol/ipc';
import type { HostProcessOptions } from '@lockholm/keys/hsm-host/host-process';
import type { VolumeProcessOptions } from '@lockholm/keys/volume-host/host-process';
import type { Reloaded } from '@lockholm/settings/live';
import type { DrillCounts } from '../drill-record.ts';
import type { Addresses } from '../startup/ipc.ts';
import type { KeyBackend } from './key-backend.ts';

export interface SupervisorOptions {
  readonly apiProcess: {
    readonly main: string;
    readonly argv: readonly string[];
    /**
     * The settings, which are sent as the first IPC message. Command-line arguments would be visible to all
     * users of the machine, and limited in length.
     */
    readonly settings: JsonObject;
    readonly env: Readonly<NodeJS.ProcessEnv>;
    /**
     * Returns the sandbox's rules for these settings, at each start. If there are no rules, the API process
     * is not confined.
     */
    readonly sandbox?: (settings: JsonObject) => LaunchPlan | undefined;
    /** The program that enters the sandbox. The default is base/processes/launcher.ts. */
    readonly launcher?: string;
  };
  /** The data folder, for volumes and the backups of HSMs. */
  readonly data: string;
  /** The folder of the HSMs' own files. The default is `data`. */
  readonly hsmHome?: string;
  /** The address for clients of volumes (NBD). The default is any free port on loopback. */
  readonly volumeListen?: VolumeProcessOptions['listen'];
  /** The hardware HSMs in the setting `devices`, for the HSM host. */
  readonly devices?: HostProcessOptions['devices'];
  /** The seal and the engines. The backend MUST have been opened, and the caller closes it. */
  readonly keys: KeyBackend;
  /**
   * Called instead of starting an API process while keys cannot be used, for example while the server is
   * sealed. Resolves when keys can be used again, or when `stop` aborts. If this option is absent, an API
   * process that cannot start for lack of keys ends the supervisor.
   */
  readonly waitForKeys?: (stop: AbortSignal) => Promise<void>;
  /** Set if other supervisors use the same seal, which then must not change. */
  readonly isSealShared?: boolean;
  /** The milliseconds that the API process may take to answer its pending requests. The default is 10,000. */
  readonly drainMs?: number;
  /** Further milliseconds that a stop may take to complete the backup. It is absent without a repository. */
  readonly backupMs?: number;
  readonly backoff?: BackoffOptions;
  /** How to detect that the API process or an engine hangs. */
  readonly liveness?: LivenessTimes;
  readonly log?: Log;
  /** Reads the settings again after a SIGHUP or a request of the API process. */
  readonly reload?: () => Reloaded;
  /** Called instead of `reload` when the API process requests a reload. */
  readonly onReloadRequested?: () => void;
  /** Called when clients can connect, after each start of the API process. */
  readonly onReady?: (addresses: Addresses) => void;
  /** Called with the progress and the result of a restore drill. */
  readonly onDrill?: (counts: DrillCounts, isComplete: boolean) => void;
  /** Called with advice for the operator if the API process cannot start. The server then stops. */
  readonly onRefused?: (message: string) => void;
  /** Called with the cause whenever the server stops because of an error. */
  readonly onFatal?: (message: string) => void;
}

export interface Supervisor {
  /**
   * Resolves with the exit code when every child has ended: 0 after a stop, 1 after a fatal error or an
   * incomplete backup.
   */
  readonly stopped: Promise<number>;
  /** Answers pending requests, then stops, as for SIGTERM and SIGINT. A second call stops at once. */
  stop(): void;
  readonly isStopping: boolean;
  /** Reads the settings again, as for SIGHUP. The API process logs the result. */
  reload(): void;
  /**
   * Returns the process id of an engine, the API process or the HSM host, for the status and for
   * tests. Returns undefined while that child is being restarted.
   */
  pid(child: Lane | 'api-process' | 'hsm-host'): number | undefined;
}
