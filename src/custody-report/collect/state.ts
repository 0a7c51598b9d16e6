/**
 * The records that `Collector` and `Collected` expose besides the facts, and the functions that interpret
 * them. Advice and notes use the same functions as the collector, so that they cannot disagree with the
 * facts.
 */

// Machines, backups, secrets and HSM clusters, as the sources describe them.

export {
  backupExists,
  type Credentials,
  type EarlierBackup,
  type FamilyQuorum,
  type HsmCluster,
  type HsmHours,
  type HsmSharing,
  hsmHostUser,
  type KnownBackup,
  type Machine,
  type QuorumGap,
  trackedSecrets,
} from '../sources/index.ts';

export { accessKeysOfKeepers } from './secrets/recovery-folder.ts';

// Nodes and key hosts.

export { stolenPresharedKeys } from './machine-kinds.ts';
export { isDeclared, isOnServer, presentKeyHosts } from './shared/key-hosts.ts';
export { machinesOf, presentName } from './shared/nodes.ts';

// The state of keys, and their copies in HSMs.

export { clusterState, keyStateNow } from './callers/key-use.ts';
export { findHardware, isInHardware } from './hsms/device.ts';
export { countedQuorum } from './hsms/hsm-quorum.ts';
export { exportsOfMaterial, type HsmExport } from './shared/copies.ts';
export { claimsOf, mayHaveUnknownExports } from './shared/holdings.ts';

// Who has had access, and who must approve.

export { weakestQuorum } from './parties/custodians.ts';
export type { AccessPeriod } from './shared/exposures.ts';
