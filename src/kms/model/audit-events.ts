/**
 * The audit events that KMS writes for its own actions: creating a key on first use, scheduled rotation,
 * deletion and expiry, and changes to the connection state of a custom key store. AWS has no events for the
 * connection state.
 */
import type { EventsOf, ServiceEvent } from '@lockholm/platform/service/events';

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
  | 'CustomKeyStorePasswordRotating'
  | 'CustomKeyStorePasswordRotated'
>;

export type ServiceEvents = EventsOf<KmsEvent['name']>;
