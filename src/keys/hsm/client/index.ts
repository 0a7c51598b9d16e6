/**
 * The interface for every client of an HSM. `HsmConnection.connect` checks the HSM against a `Trust`, and
 * provides its verified identity as an `HsmPeer`. `call` then sends any request of ../protocol/messages.ts,
 * and rejects with HsmError.
 */
export type { HsmErrorDetail } from '../protocol/error-details.ts';
export { ALPN, MAX_PLAINTEXT, type MessageName, type ReplyOf, type RequestOf } from '../protocol/messages.ts';
export { HsmConnection } from './connection.ts';
export type { HsmPeer, Trust } from './trust.ts';
