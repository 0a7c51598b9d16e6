/** What the collector reads: the interface `Sources`, and the records that it returns. See README.md. */

// The server, with its machines, backups and access keys.

export { encryptedTypes } from './encrypted-types.ts';
export { hostsWithRootKey, hsmHostUser, machineTraits, namesOfMachines } from './machines/kinds.ts';
export { hostsOf, registerOf } from './machines/register.ts';
export { type Principals, principalLookups } from './records/principals.ts';
export {
  backupExists,
  type Credentials,
  type FilesTogether,
  HSM_FILES,
  type KnownBackup,
  type Machine,
  type NodeHost,
  placeOfSecret,
  type Sources,
} from './sources.ts';

// HSM clusters, as `Sources.hsm` describes them.

export type {
  ClaimedMachine,
  EarlierBackup,
  FamilyQuorum,
  HsmBackup,
  HsmCluster,
  HsmFacts,
  HsmHours,
  HsmMaterialName,
  HsmMember,
  HsmSharing,
  QuorumGap,
  UnreachableClusters,
} from './hsms/hsm-facts.ts';

// The operator's declarations, and their history.

export {
  type Declared,
  type DeclaredSince,
  missingDeclarations,
  type SuppliedIssuer,
} from './records/declarations.ts';
export { declaredFacts } from './records/declared-facts.ts';

// The other histories: of key hosts, erasures and issued credentials.

export { lastStored, listErasures } from './records/erasures.ts';
export { Issued, originOf } from './records/issued.ts';
export type { KeyHost } from './records/key-hosts.ts';

// The kinds of secret that the report must follow.

export { oldestImageIn } from './hsms/hsm-copies.ts';
export { type TrackedKind, trackedSecrets } from './records/inventory.ts';
