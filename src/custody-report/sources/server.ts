/**
 * What the API process does for the custody report: it records history, and observes its machine. This file
 * loads none of the code that computes a report.
 */

// History that cannot be reconstructed later. The server records it at each start, reload or erasure.

export {
  type Declared,
  declarationsIn,
  declarationTable,
  suppliedIssuersOf,
} from './records/declarations.ts';
export { eraseAndRecord } from './records/erasures.ts';
export { earlierHostNames } from './records/host-identity.ts';
export { type KeyHosts, readKeyHosts, recordKeyHosts, registeredKeyHosts } from './records/key-hosts.ts';
export { nodeHostTable, recordNodeHost, withNodes } from './records/node-hosts.ts';
export { recordDeclarations } from './records/record-declarations.ts';

// Observations of the machine and its backups, from which operator/custody/start.ts builds `Sources`.

export { findFilesTogether } from './machines/colocated-files.ts';
export { findCompanyAccounts } from './machines/company.ts';
export { machineTraits } from './machines/kinds.ts';
export { copiedHsmBackups, keptBackups, knownBackups, machineOf } from './machines/machine.ts';
export { observeSeal } from './machines/observe-seal.ts';
