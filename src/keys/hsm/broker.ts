/**
 * The interface for a broker, the process through which an HSM uses a hardware HSM. A broker serves the
 * requests of `toBroker` on an `HsmLink`. A request that takes longer than `CALL_MS` counts as failed.
 */
export { CALL_MS, toBroker } from './protocol/broker-messages.ts';
export { HsmLink } from './protocol/link.ts';
