/**
 * Classifies the actions of Lockholm's own services, which AWS does not have, as administrative or ordinary.
 *
 * A policy that was written for AWS cannot exclude these actions. For example, PowerUserAccess allows
 * everything except the management of identities and of the account, by listing AWS's services for those in
 * NotAction. Therefore, an Allow with NotAction never matches an administrative action. An Action element,
 * including `*`, matches it as usual, and so does a Deny with NotAction.
 *
 * An action is administrative if it changes credentials, how the account is recovered, which machines and
 * jurisdictions the custody report assumes, or what a migration has recorded. If in doubt, choose
 * `administrative`.
 */
import type * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import type * as xks from '@lockholm/base/aws/shapes/xks';
import { lowerCase } from './pattern.ts';

/**
 * The managed policy that allows every action that only reads metadata. AWS's policies for auditors do not
 * name Lockholm's own actions.
 */
export const AUDIT_POLICY_NAME = 'LockholmAuditAccess';

type ActionClass = 'administrative' | 'ordinary';

/**
 * The name of an action of the `lockholm` service: one for each operation, two that calls to KMS and S3 can
 * need, and one that extends ListProblems.
 */
export type LockholmActionName =
  keyof typeof lockholm.operations | 'ChooseKeyId' | 'StateObjectDate' | 'ListServerProblems';
export type LockholmAction = `lockholm:${LockholmActionName}`;

const lockholmActions: Readonly<Record<LockholmActionName, ActionClass>> = {
  // Credentials and account recovery.
  CreateRecoveryKey: 'administrative',
  PutRootRecipient: 'administrative',
  RemovePerson: 'administrative',
  SecureAccount: 'administrative',
  GetRootRecipient: 'ordinary',
  ListPeople: 'ordinary',

  // A console session has the permissions of the caller that created its link.
  CreateSignInLink: 'ordinary',
  EndConsoleSession: 'ordinary',
  RedeemSignInLink: 'ordinary',

  // Migration. A write decides what an old ciphertext, key id or object version refers to.
  AdoptCiphertext: 'administrative',
  ChooseKeyId: 'administrative',
  ListServerProblems: 'administrative',
  StateObjectDate: 'administrative',
  ListCopyMarks: 'ordinary',

  // HSM machines and their recovery. An HSM image is a backup with the keys of a CloudHSM cluster.
  AcceptRevertedHsms: 'administrative',
  AddHsmMachine: 'administrative',
  DeclareHsmMachine: 'administrative',
  GetHsmImage: 'administrative',
  MarkHsmLost: 'administrative',
  MarkHsmMachineLost: 'administrative',
  RemoveHsmMachine: 'administrative',
  ReportHsmMachine: 'administrative',
  RestoreHsm: 'administrative',
  DescribeKeyBackup: 'ordinary',
  ListHsmMachines: 'ordinary',

  // These allow no more than attaching and detaching a volume does.
  GetVolumeConnection: 'ordinary',
  RevokeVolumeConnection: 'ordinary',

  // Keys. An acknowledgement hides a loss of data from the account's administrators and from the operator.
  // DescribeKeyUsability and ListKeyInventory are authorized by KMS's actions instead of their own.
  AcknowledgeKeyLoss: 'administrative',
  CountObjectsByKey: 'ordinary',
  DescribeKeyUsability: 'ordinary',
  ListKeyInventory: 'ordinary',
  ListKeysAtRisk: 'ordinary',
  ListProblems: 'ordinary',

  // The custody report.
  PutAccountJurisdiction: 'administrative',
  AskCustody: 'ordinary',
  CompareEncryption: 'ordinary',
  DescribeCustody: 'ordinary',
  ExplainCustody: 'ordinary',
  GetAccountJurisdiction: 'ordinary',
  ListCustodyFindings: 'ordinary',
  ListKeyDependents: 'ordinary',
  PreviewRekey: 'ordinary',
  ReportCustody: 'ordinary',

  // Permissions. ExplainDenial is authorized by sts:DecodeAuthorizationMessage instead of its own action.
  ExplainDenial: 'ordinary',
  ListAccess: 'ordinary',

  // The audit log, oversight of the operator, and usage.
  CountEvents: 'ordinary',
  GetAccountUsage: 'ordinary',
  GetCheckpoint: 'ordinary',
  GetCustodianRules: 'ordinary',
  GetLogProof: 'ordinary',
  ListEvents: 'ordinary',
  ListLogEntries: 'ordinary',
  ListOperatorActions: 'ordinary',
  ListOrders: 'ordinary',
};

/**
 * The actions of the service that makes Lockholm an external key store (XKS) proxy. Changes are
 * administrative because a proxy has long-term credentials, and its external keys determine what those
 * credentials can use.
 */
const xksActions: Readonly<Record<keyof typeof xks.operations, ActionClass>> = {
  CreateProxy: 'administrative',
  CreateProxyCredential: 'administrative',
  DeleteExternalKey: 'administrative',
  DeleteProxy: 'administrative',
  DeleteProxyCredential: 'administrative',
  PutExternalKey: 'administrative',
  DescribeProxy: 'ordinary',
  ListProxies: 'ordinary',
};

const administrative: ReadonlySet<string> = new Set(
  Object.entries({ lockholm: lockholmActions, xks: xksActions }).flatMap(([service, actions]) =>
    Object.entries(actions).flatMap(([name, actionClass]) =>
      actionClass === 'administrative' ? lowerCase(`${service}:${name}`) : [],
    ),
  ),
);

/** Returns whether an action is administrative. `action` must be in lower case, with its service prefix. */
export const isAdministrative = (action: string): boolean => administrative.has(action);

/** Returns whether an action belongs to a service that AWS does not have. */
export const isOwnAction = (action: string): boolean => /^(?:lockholm|xks):/.test(action);
