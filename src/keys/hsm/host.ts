/**
 * The interface for the code that runs HSMs: the HSM host, and the CloudHSM service, which directs the host.
 * The operator controls both, so nothing here can log in to an HSM or decrypt its data.
 */

// A host stores backups, and reads only their unencrypted headers.
export { headerOfBackup, originOfBackup } from './backup/header.ts';
export { FormatVersionError } from './protocol/format-version.ts';
// The requests in both directions, and the parts of them that the host relays to the server.
export {
  auditHead,
  type Bootstrap,
  bootstraps,
  exportList,
  type HostMessageName,
  type HostReply,
  type HostRequest,
  type RollbackMark,
  toHost,
  toHsm,
  unwrappedList,
} from './protocol/host-messages.ts';
// The IPC messages that pass sockets to an HSM, and the connection that carries requests over a socket.
export type { FromHsm, ToHsm } from './protocol/ipc.ts';
export { HsmLink } from './protocol/link.ts';
// The kind of tampering that an HSM's status reports.
export { lostFilesPhrases, type Tampering, tamperingIn } from './protocol/tampering.ts';
