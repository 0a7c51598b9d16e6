/** The handle of a running HSM host, which `serveHsms` returns to the command that started it. */
import type { BackupTarget } from '@lockholm/keys/hsm-host/backup-target';
import type { Stopped } from './running-server.ts';

/** The data folder of an HSM host before it starts. It may not exist yet. */
export interface HostFolder {
  readonly data: string;
  readonly hostId: string | undefined;
  readonly hasHadHsms: boolean;
  readonly backupTarget: BackupTarget;
}

export interface RunningHost {
  /** The address at which the host listens. */
  readonly address: string;
  readonly hostId: string;
  /** The pre-shared key. */
  readonly key: Buffer;
  stop(): Promise<void>;
  /** Resolves when all processes have stopped. */
  readonly stopped: Promise<Stopped>;
}

export interface ServedHsms extends RunningHost {
  readonly version: string;
  /** The absolute path of the data folder. `keyFile`, the pre-shared key, is an absolute path too. */
  readonly data: string;
  readonly keyFile: string;
  readonly sealBesideData: boolean;
}
