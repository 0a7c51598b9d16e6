/**
 * Declares, for each operation of the operator API, what it reveals and what it changes.
 *
 * An operation compiles only if it has an entry here. The entry determines whether the operation needs the
 * approval of *custodians* (the people who must jointly approve sensitive operations), and whether it appears
 * in tenants' audit logs. docs/reference/operator-operations.md is generated from this table. Declare the
 * worst case over all inputs, including through errors, counts and hashes.
 */
import type { CoveredAction } from '@lockholm/audit-verifier/approvals/rules';

/** What an operator may see without approval. */
export const openlyRevealed = {
  nothing: 'only the result of the operation',
  server: 'the state of the server, its backups and its legal orders',
  inventory: 'the names, usage and permissions of accounts, users, keys, buckets, volumes and clusters',
  log: 'the audit log, whose entries name the resources that calls have used, including objects',
  damage: 'the names of objects, database rows and files that are damaged or missing',
  released:
    'the status of a legal order; its list of items and its archive only after the order has been approved',
} as const;

/** What an operator may see only with approval, on a server with custodians. */
export const guardedRevealed = {
  content: "a tenant's content, or the names and sizes of its objects",
  credential: 'a credential of an account',
} as const;

/** What an operator may change without approval. */
export const openlyWritten = {
  nothing: 'only its own audit log entry',
  server: "the server's own state and files, in places that the caller does not choose",
  'on-demand-backup': 'an on-demand backup, in a new subfolder of the folder that `on-demand-backups` names',
  account:
    "one account's limits or records; the operation neither gives access to the account's data nor destroys data",
  sessions: 'the sessions of all accounts; the operation can end sessions, but cannot create them',
  development: 'any data; the operation exists only in development mode (`--dev`), which has no custodians',
} as const;

/** What an operator may change only with approval, on a server with custodians. */
export const guardedWritten = {
  access: 'the credentials, policies or status that determine who can access one account',
  safeguards:
    'the controls that protect all tenants: the seal, approval rules, settings, backups, audit log, clock, or notices of legal orders',
} as const;

type OpenlyRevealed = keyof typeof openlyRevealed;
type OpenlyWritten = keyof typeof openlyWritten;
type GuardedRevealed = keyof typeof guardedRevealed;
type GuardedWritten = keyof typeof guardedWritten;

/**
 * What an operation reveals and changes. `action` names the approval rule, and is present if and only if the
 * operation reveals or changes something that needs approval.
 */
export type Declaration =
  | { readonly reveals: OpenlyRevealed; readonly writes: OpenlyWritten; readonly action?: never }
  | { readonly reveals: OpenlyRevealed; readonly writes: GuardedWritten; readonly action: CoveredAction }
  | {
      readonly reveals: GuardedRevealed;
      readonly writes: OpenlyWritten | GuardedWritten;
      readonly action: CoveredAction;
    };

/**
 * Returns which tenants' audit logs record a call. `approved` means the accounts in the description of an
 * approved call.
 */
export function tenantLogOf({ writes, action }: Declaration): 'account' | 'all' | 'approved' | 'none' {
  if (writes === 'account' || writes === 'access') return 'account';
  if (writes === 'sessions') return 'all';
  return action === undefined ? 'none' : 'approved';
}

export const declarations = {
  AcceptRows: { reveals: 'nothing', writes: 'safeguards', action: 'restore' },
  AcceptVolume: { reveals: 'nothing', writes: 'safeguards', action: 'restore' },
  AcknowledgeClock: { reveals: 'server', writes: 'safeguards', action: 'clock' },
  AcknowledgeRepairs: { reveals: 'server', writes: 'server' },
  AddExportReceipt: { reveals: 'inventory', writes: 'account' },
  AddSealSlot: { reveals: 'server', writes: 'safeguards', action: 'seal' },
  AllowIncompleteListings: { reveals: 'server', writes: 'server' },
  AnnounceRootRecipient: { reveals: 'inventory', writes: 'access', action: 'credentials' },
  ApproveSettings: { reveals: 'server', writes: 'safeguards', action: 'settings' },
  AskCustody: { reveals: 'inventory', writes: 'nothing' },
  AwaitRecoveryPoint: { reveals: 'server', writes: 'server' },
  BackUpHsmClusters: { reveals: 'inventory', writes: 'server' },
  BeginHandOver: { reveals: 'nothing', writes: 'server' },
  BeginNewLog: { reveals: 'server', writes: 'safeguards', action: 'restore' },
  CancelHandOver: { reveals: 'nothing', writes: 'server' },
  CheckRetrieval: { reveals: 'inventory', writes: 'nothing' },
  CheckRows: { reveals: 'damage', writes: 'nothing' },
  CheckVolumes: { reveals: 'damage', writes: 'nothing' },
  ClaimStorage: { reveals: 'server', writes: 'safeguards', action: 'restore' },
  CompareEncryption: { reveals: 'inventory', writes: 'nothing' },
  ConfirmDeclarations: { reveals: 'nothing', writes: 'server' },
  CreateAccessKey: { reveals: 'credential', writes: 'access', action: 'credentials' },
  CreateAccount: { reveals: 'credential', writes: 'access', action: 'accounts' },
  CreateBackup: { reveals: 'server', writes: 'on-demand-backup' },
  CreateCheckpoint: { reveals: 'server', writes: 'server' },
  DelayOrderNotice: { reveals: 'server', writes: 'safeguards', action: 'disclose' },
  DeleteBackup: { reveals: 'server', writes: 'safeguards', action: 'erase-backups' },
  DescribeBackup: { reveals: 'server', writes: 'nothing' },
  DescribeRecovery: { reveals: 'server', writes: 'nothing' },
  DescribeCustodians: { reveals: 'server', writes: 'nothing' },
  DescribeDomain: { reveals: 'server', writes: 'nothing' },
  DescribeHandOver: { reveals: 'inventory', writes: 'nothing' },
  DescribeOrder: { reveals: 'released', writes: 'nothing' },
  DescribeScrub: { reveals: 'damage', writes: 'nothing' },
  DescribeSeal: { reveals: 'server', writes: 'nothing' },
  DescribeVolumeHost: { reveals: 'inventory', writes: 'nothing' },
  DiscardOrderArchive: { reveals: 'nothing', writes: 'server' },
  EraseStorage: { reveals: 'server', writes: 'server' },
  ExplainCustody: { reveals: 'inventory', writes: 'nothing' },
  FindAliases: { reveals: 'inventory', writes: 'nothing' },
  FindUnencryptedVolumes: { reveals: 'inventory', writes: 'nothing' },
  GetJoinCode: { reveals: 'inventory', writes: 'nothing' },
  FindPeople: { reveals: 'log', writes: 'nothing' },
  GetStatus: { reveals: 'server', writes: 'nothing' },
  GetStorageUsage: { reveals: 'inventory', writes: 'nothing' },
  MarkLastCopiesLost: { reveals: 'nothing', writes: 'safeguards', action: 'erase-backups' },
  MarkVolumeHostLost: { reveals: 'server', writes: 'safeguards', action: 'restore' },
  ListAccess: { reveals: 'inventory', writes: 'nothing' },
  ListAccessKeys: { reveals: 'inventory', writes: 'nothing' },
  MarkHsmHostLost: { reveals: 'inventory', writes: 'safeguards', action: 'restore' },
  ListAccounts: { reveals: 'inventory', writes: 'nothing' },
  ListEarlierHostNames: { reveals: 'server', writes: 'nothing' },
  ListAllOrders: { reveals: 'released', writes: 'nothing' },
  ListBackups: { reveals: 'server', writes: 'nothing' },
  ListHsmClusters: { reveals: 'inventory', writes: 'nothing' },
  ListLastCopies: { reveals: 'damage', writes: 'nothing' },
  ListMachines: { reveals: 'inventory', writes: 'nothing' },
  ListOrderItems: { reveals: 'released', writes: 'nothing' },
  OpenOrder: { reveals: 'inventory', writes: 'server' },
  ProduceOrder: { reveals: 'content', writes: 'server', action: 'disclose' },
  PromoteServer: { reveals: 'server', writes: 'safeguards', action: 'restore' },
  PruneBackup: { reveals: 'server', writes: 'safeguards', action: 'erase-backups' },
  PutBackRows: { reveals: 'nothing', writes: 'server' },
  PutRules: { reveals: 'server', writes: 'safeguards', action: 'rules' },
  ReadJournal: { reveals: 'log', writes: 'nothing' },
  ReadOrderArchive: { reveals: 'released', writes: 'nothing' },
  ReadTiles: { reveals: 'server', writes: 'nothing' },
  ReadTree: { reveals: 'server', writes: 'nothing' },
  RecordSavedSecrets: { reveals: 'nothing', writes: 'account' },
  RecountStorage: { reveals: 'server', writes: 'server' },
  RejectOrder: { reveals: 'nothing', writes: 'server' },
  ReloadSettings: { reveals: 'server', writes: 'server' },
  RemoveSealSlot: { reveals: 'server', writes: 'safeguards', action: 'seal' },
  ReportCustody: { reveals: 'inventory', writes: 'nothing' },
  Reset: { reveals: 'nothing', writes: 'development' },
  ResetKeyPolicy: { reveals: 'inventory', writes: 'access', action: 'policy-reset' },
  ResumeAccount: { reveals: 'log', writes: 'access', action: 'restore' },
  RetrieveObjects: { reveals: 'content', writes: 'account', action: 'restore' },
  ReviewAction: { reveals: 'nothing', writes: 'server' },
  RevokeSessions: { reveals: 'server', writes: 'sessions' },
  RotateDomainKey: { reveals: 'server', writes: 'server' },
  RotateSeal: { reveals: 'server', writes: 'safeguards', action: 'seal' },
  SetStorageLimit: { reveals: 'nothing', writes: 'account' },
  StartScrub: { reveals: 'nothing', writes: 'server' },
  SuspendAccount: { reveals: 'inventory', writes: 'access', action: 'restore' },
  TestConnections: { reveals: 'server', writes: 'nothing' },
  Unseal: { reveals: 'server', writes: 'server' },
  UpdateAccessKey: { reveals: 'inventory', writes: 'access', action: 'credentials' },
} as const satisfies Readonly<Record<string, Declaration>>;

export type DeclaredName = keyof typeof declarations;
