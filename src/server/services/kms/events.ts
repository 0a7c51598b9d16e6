/**
 * Events of Lockholm's own acts: creating a key on first use, scheduled rotation, deletion and expiry, and
 * changes to the connection of a key store. AWS has no events for the latter.
 */
import type { EventsOf, ServiceEvent } from '../../platform/service/events.ts';

export type KmsEvent = ServiceEvent<
  | 'CreateKey'
  | 'PutKeyPolicy'
  | 'RotateKey'
  | 'DeleteKeyStarted'
  | 'DeleteKey'
  | 'DeleteExpiredKeyMaterial'
  | 'CustomKeyStoreConnecting'
  | 'CustomKeyStoreConnected'
  | 'CustomKeyStoreConnectionFailed'
  | 'CustomKeyStoreDisconnected'
>;

export type ServiceEvents = EventsOf<KmsEvent['name']>;
