/**
 * Events of Lockholm's own acts: creating a key on first use, scheduled rotation, deletion and expiry, and changes to
 * the connection of a key store. AWS has no events for the latter.
 */
import type { AccountRegion } from '../../core/ids.ts';
import type { JsonObject } from '../../core/json.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';

export interface EventStart {
  readonly eventId: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
}
export interface ServiceEvent extends EventStart, AccountRegion {
  readonly name:
    | 'CreateKey'
    | 'RotateKey'
    | 'DeleteKeyStarted'
    | 'DeleteKey'
    | 'DeleteExpiredKeyMaterial'
    | 'ResetKeyPolicy'
    | 'CustomKeyStoreConnecting'
    | 'CustomKeyStoreConnected'
    | 'CustomKeyStoreConnectionFailed'
    | 'CustomKeyStoreDisconnected';
  readonly resources: readonly string[];
  readonly additionalEventData: JsonObject;
}

export interface ServiceEvents {
  begin(): EventStart;
  /** Makes the change and its journal entry durable together, as a call's `commit` does. */
  commit(change: RowsChange, event: ServiceEvent): Promise<void>;
}
