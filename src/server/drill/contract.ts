/** What a drill is given, and what it reports. */
import type { FindShares } from '../../keys/seal/backup-key.ts';
import type { DrillCounts } from '../backup/drill-record.ts';

export interface DrillOptions {
  /** The absolute path of the folder in which the copy is made. Default: the data folder. */
  readonly scratch: string | undefined;
  readonly findShares: FindShares;
  readonly signal: AbortSignal;
  readonly progress: (step: 'restored' | 'decrypted', bytes: number) => void;
}

export interface DrillResult extends DrillCounts {
  readonly passed: boolean;
  readonly repository: string;
  /** The time of the restored point, in milliseconds since the epoch. */
  readonly restoredTo: number;
  /** The number of losses that the restore found in what was backed up. */
  readonly losses: number;
  /** What the server should have backed up and has not, by kind. */
  readonly notBackedUp: Readonly<Record<string, number>>;
}
