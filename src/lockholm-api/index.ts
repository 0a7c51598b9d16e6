/**
 * Defines the `lockholm` service: the tenant operations that have no AWS equivalent. They cover the audit log
 * and its proofs, custody reports (docs/internals/custody-model.md#a-tenants-report), offboarding,
 * recovery after a theft, HSM machines, volume connections, migration and console sign-in.
 */

import * as model from '@lockholm/base/aws/shapes/lockholm';
import { ServiceError } from '@lockholm/base/errors';
import { HOME_REGION } from '@lockholm/base/ids';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import {
  acceptRevertedHsms,
  addHsmMachine,
  cloudHsmService,
  declareHsmMachine,
  describeKeyBackup,
  getHsmImage,
  listHsmMachines,
  machineAuthenticator,
  markHsmLost,
  markHsmMachineLost,
  removeHsmMachine,
  reportHsmMachine,
  restoreHsm,
} from '@lockholm/cloudhsm';
import { cloudTrailService } from '@lockholm/cloudtrail';
import { ec2Service, getVolumeConnection, revokeVolumeConnection } from '@lockholm/ebs';
import { kmsService } from '@lockholm/kms';
import { commonFaults } from '@lockholm/platform/api/errors';
import { ConsoleSessions } from '@lockholm/platform/auth/console-sessions';
import { defineService } from '@lockholm/platform/service/definition';
import type { Platform } from '@lockholm/platform/service/platform';
import { noResource } from '@lockholm/platform/service/resolvers';
import type { LockholmActionName } from '@lockholm/policy/own-actions';
import { getAccountJurisdiction, putAccountJurisdiction } from './account-jurisdiction.ts';
import { getAccountUsage } from './account-usage.ts';
import { countEvents, listEvents } from './events.ts';
import { explainDenial } from './explain-denial.ts';
import { findKeyWarnings, type RiskParts } from './keys/at-risk.ts';
import {
  acknowledgeKeyLoss,
  countObjectsByKey,
  describeKeyUsability,
  listKeyInventory,
  listKeysAtRisk,
} from './keys/operations.ts';
import { pacedCheck } from './keys/paced-check.ts';
import { listProblems } from './list-problems.ts';
import { adoptCiphertext } from './migration/ciphertexts.ts';
import { listCopyMarks } from './migration/copy-marks.ts';
import { operation, type Parts } from './operation.ts';
import { getCustodianRules, listOperatorActions, listOrders } from './oversight.ts';
import { PacedMonitor } from './paced-monitor.ts';
import { listPeople } from './people/list-people.ts';
import { removePerson } from './people/remove-person.ts';
import { lockholmProblems } from './problems.ts';
import { getCheckpoint, getLogProof, listLogEntries } from './proofs.ts';
import { type CustodyOperation, Questions } from './questions.ts';
import { getRootRecipient, putRootRecipient } from './root-recipient.ts';
import { createSignInLink, endConsoleSession, redeemSignInLink } from './sign-in.ts';
import { createRecoveryKey, secureAccount } from './theft/secure-account.ts';

export { findExternalPermissions } from './access-review/external-permissions.ts';
export { ownSignIn } from './access-review/own-sign-in.ts';
export { findKeyWarnings } from './keys/at-risk.ts';
export { findUnusableReason } from './keys/usability.ts';
export { lockholmProblems } from './problems.ts';
export type { CustodyApi, CustodyInput, CustodyOperation, CustodyOutput } from './questions.ts';
export { findStolenProxyCredentials } from './theft/stolen-credentials.ts';
export { canRotateStolenMaterial } from './theft/stolen-keys.ts';

/**
 * Defines a custody query. Its answer describes all the account's users and roles, so it is authorized
 * against `*`.
 */
const question = <N extends CustodyOperation>(
  name: N,
  audit: Parameters<typeof operation<N, null>>[1]['audit'],
) =>
  operation(name, {
    on: noResource,
    accepts: 'all',
    readOnly: true,
    audit,
    run: (input, { account }, _, { questions }) => questions.answer(account, name, input),
  });

const tooManyScans = () =>
  new ServiceError(
    'ThrottlingException',
    'The account has too many listings of keys in progress. Try again later.',
  );

const keyParts = (parts: RiskParts, log: Platform['log']) => ({
  ...parts,
  keyScans: new FairQueue(4, { open: { max: 3, refusal: tooManyScans } }),
  allKeyWarnings: pacedCheck(
    () => findKeyWarnings(parts),
    (error) => log.warn('the check for keys at risk failed', { error }),
  ),
});

function unsignedJson({ rows, live }: Parts) {
  const [region = HOME_REGION] = live.current.regions;
  return new Map([['ReportHsmMachine', machineAuthenticator(rows, region)]]);
}

export const lockholmService = defineService<Parts, Parts, LockholmActionName>({
  name: 'lockholm',
  actionPrefix: 'lockholm',
  model,
  start: async ({
    rows,
    ledger,
    engine,
    use,
    clock,
    guard,
    sessionKeys,
    live,
    peers,
    audit,
    authorizer,
    tree,
    hasRefusedRows,
    log,
  }: Platform) => ({
    ...keyParts({ rows, clock, kms: await use(kmsService), lastRefusedUse: audit.lastRefusedUse }, log),
    consoleSessions: new ConsoleSessions({
      rows,
      engine,
      clock,
      sessionKeys,
      isDev: live.current.dev,
      isShared: peers !== undefined,
    }),
    rows,
    authorizer,
    ledger,
    live,
    lastUse: audit.accessKeyUse,
    journal: audit.journal,
    refusals: audit.refusals,
    tree,
    hasRefusedRows,
    questions: new Questions(),
    monitor: new PacedMonitor(),
    engine,
    clock,
    guard,
    cloudHsm: await use(cloudHsmService),
    ec2: await use(ec2Service),
    search: await use(cloudTrailService),
  }),
  protocols: [{ unsignedJson }],
  signatures: 'standard',
  errors: {
    ...commonFaults,
    unsupported: (what) => new ServiceError('UnsupportedOperationException', `${what} is not supported.`),
  },
  tables: [],
  resources: [],
  operations: [
    countEvents,
    listEvents,
    explainDenial,
    getCheckpoint,
    listLogEntries,
    getLogProof,
    getRootRecipient,
    putRootRecipient,
    createRecoveryKey,
    secureAccount,
    listPeople,
    removePerson,
    getAccountJurisdiction,
    putAccountJurisdiction,
    getAccountUsage,
    describeKeyUsability,
    listKeyInventory,
    countObjectsByKey,
    listKeysAtRisk,
    acknowledgeKeyLoss,
    listProblems,
    getCustodianRules,
    listOperatorActions,
    listOrders,
    getVolumeConnection,
    revokeVolumeConnection,
    addHsmMachine,
    reportHsmMachine,
    declareHsmMachine,
    listHsmMachines,
    removeHsmMachine,
    markHsmMachineLost,
    markHsmLost,
    restoreHsm,
    acceptRevertedHsms,
    describeKeyBackup,
    getHsmImage,
    adoptCiphertext,
    listCopyMarks,
    question('AskCustody', ['Who', 'Subject', 'Question', 'Stopped', 'WhatIf', 'SetUp']),
    question('CompareEncryption', ['SetUp']),
    question('DescribeCustody', ['Subject', 'Stopped', 'WhatIf']),
    question('ListAccess', ['Action', 'Subject']),
    question('ListCustodyFindings', ['After', 'OmitKeysAtRisk']),
    question('ListKeyDependents', ['KeyArn']),
    question('PreviewRekey', ['Bucket', 'KeyId', 'Prefix', 'IsExact']),
    createSignInLink,
    redeemSignInLink,
    endConsoleSession,
    question('ExplainCustody', ['Subject', 'Actor', 'Question', 'Stopped']),
    question('ReportCustody', ['Subject', 'After', 'Stopped']),
  ],
  // The access that each action gives, for the custody report and the auditors' policy.
  effects: {
    CountEvents: 'metadata',
    ListEvents: 'metadata',
    // The operation is authorized by sts:DecodeAuthorizationMessage, so this action gives nothing.
    ExplainDenial: 'none',
    GetCheckpoint: 'metadata',
    ListLogEntries: 'metadata',
    GetLogProof: 'metadata',
    GetRootRecipient: 'metadata',
    // The caller can decrypt the next root access key that the custodians (who approve sensitive operator
    // actions) create.
    PutRootRecipient: 'account',
    // Only a root access key can call these two, and it has every permission already.
    CreateRecoveryKey: 'none',
    SecureAccount: 'none',
    ListPeople: 'metadata',
    // Undoing a removal lets a person sign in again, but the report already counts everyone whom a trust
    // policy allows.
    RemovePerson: 'none',
    GetAccountJurisdiction: 'metadata',
    PutAccountJurisdiction: 'none',
    GetAccountUsage: 'metadata',
    DescribeKeyUsability: 'none',
    ListKeyInventory: 'none',
    CountObjectsByKey: 'metadata',
    ListKeysAtRisk: 'metadata',
    AcknowledgeKeyLoss: 'none',
    ListProblems: 'metadata',
    // It describes the server and not the account, so auditors do not get it.
    ListServerProblems: 'none',
    GetCustodianRules: 'metadata',
    ListOperatorActions: 'metadata',
    ListOrders: 'metadata',
    // The operation needs ec2:AttachVolume too, which is counted as reading, so this action gives nothing
    // alone.
    GetVolumeConnection: 'none',
    RevokeVolumeConnection: 'none',
    // A machine gets the keys of a cluster only if an administrator of its HSMs activates or approves an HSM
    // on that machine.
    AddHsmMachine: 'none',
    // Only a machine's own credential can call this operation, so the action gives nothing.
    ReportHsmMachine: 'none',
    DeclareHsmMachine: 'none',
    ListHsmMachines: 'metadata',
    RemoveHsmMachine: 'none',
    MarkHsmMachineLost: 'none',
    MarkHsmLost: 'none',
    RestoreHsm: 'none',
    AcceptRevertedHsms: 'none',
    DescribeKeyBackup: 'metadata',
    // Reading an image (a backup of an HSM cluster) needs its owner's recovery key and the code that unlocks
    // the HSMs. The report already covers that case for the backup itself.
    GetHsmImage: 'none',
    // A migration adds keys, ciphertexts and versions, and gives no access to existing data.
    ChooseKeyId: 'none',
    StateObjectDate: 'none',
    AdoptCiphertext: 'none',
    ListCopyMarks: 'metadata',
    // The link's session is the caller's own credential in another form: it has the same permissions, and
    // ends with it. An auditor needs the link to open the console.
    CreateSignInLink: 'metadata',
    RedeemSignInLink: 'none',
    EndConsoleSession: 'none',
    AskCustody: 'metadata',
    CompareEncryption: 'metadata',
    DescribeCustody: 'metadata',
    ListAccess: 'metadata',
    ListCustodyFindings: 'metadata',
    ListKeyDependents: 'metadata',
    PreviewRekey: 'metadata',
    ExplainCustody: 'metadata',
    ReportCustody: 'metadata',
  },
  // What an account at its storage limit may still call. `overdraft` charges the call to a small daily
  // allowance.
  atLimit: {
    GetVolumeConnection: 'allowed',
    PutRootRecipient: 'overdraft',
    CreateRecoveryKey: 'overdraft',
    AcknowledgeKeyLoss: 'allowed',
    SecureAccount: 'allowed',
    RemovePerson: 'allowed',
    AcceptRevertedHsms: 'allowed',
    MarkHsmLost: 'allowed',
    MarkHsmMachineLost: 'allowed',
  },
  // The console does not verify proofs, so it needs no proof operations. It must not offer those that would
  // yield a new sign-in link, a volume's content or the next root access key.
  inConsole: [
    ...['RedeemSignInLink', 'EndConsoleSession'],
    ...[
      'DescribeKeyUsability',
      'ListKeyInventory',
      'CountObjectsByKey',
      'ListKeysAtRisk',
      'AcknowledgeKeyLoss',
      'ListProblems',
    ],
    ...['ListPeople', 'RemovePerson'],
    ...['GetAccountJurisdiction', 'PutAccountJurisdiction', 'GetAccountUsage'],
    ...[
      'CountEvents',
      'ListEvents',
      'GetCheckpoint',
      'GetCustodianRules',
      'GetRootRecipient',
      'ListOperatorActions',
      'ListOrders',
    ],
    ...['AskCustody', 'CompareEncryption', 'DescribeCustody', 'ExplainCustody', 'ListCustodyFindings'],
    ...['ListAccess', 'ExplainDenial', 'ListKeyDependents', 'PreviewRekey', 'ReportCustody'],
  ],
  // The service has no files outside the database.
  content: 'none',
  // The service has no section in init files (which declare resources to create).
  init: 'none',
  problems: lockholmProblems,
  jobs: () => ({}),
  operatorOperations: () => [],
});
