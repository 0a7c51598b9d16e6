/**
 * Defines which operations in an audit log must have an approval once the server has custodians, the people
 * who approve an operator's sensitive actions (docs/internals/formats/exchanged-files.md#replay). A
 * *statement* is the request that they sign.
 */

import { OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import type { ParsedEvent } from '../log/entry.ts';
import type { Statement } from './actions.ts';
import type { CoveredAction } from './rules.ts';

/**
 * Maps each operation to the kind of action whose rule applies to it. If an operation is removed from the
 * server, it MUST stay in this table, because logs still contain it.
 */
export const OPERATIONS_NEEDING_APPROVAL: ReadonlyMap<string, CoveredAction> = new Map([
  ['AcceptRows', 'restore'],
  ['AcceptVolume', 'restore'],
  ['AcknowledgeClock', 'clock'],
  ['AddSealSlot', 'seal'],
  ['AnnounceRootRecipient', 'credentials'],
  ['ApproveSettings', 'settings'],
  ['BeginNewLog', 'restore'],
  ['ClaimStorage', 'restore'],
  ['CreateAccessKey', 'credentials'],
  ['CreateAccount', 'accounts'],
  ['DelayOrderNotice', 'disclose'],
  ['DeleteBackup', 'erase-backups'],
  ['MarkHsmHostLost', 'restore'],
  ['MarkLastCopiesLost', 'erase-backups'],
  ['MarkVolumeHostLost', 'restore'],
  ['ProduceOrder', 'disclose'],
  ['PromoteServer', 'restore'],
  ['PruneBackup', 'erase-backups'],
  ['PutRules', 'rules'],
  ['RemoveSealSlot', 'seal'],
  ['ResetKeyPolicy', 'policy-reset'],
  ['ResumeAccount', 'restore'],
  ['RetrieveObjects', 'restore'],
  ['RotateSeal', 'seal'],
  ['SuspendAccount', 'restore'],
  ['UpdateAccessKey', 'credentials'],
]);

/** The operations that always need an approval, even on a server that has no custodians yet. */
export const ALWAYS_NEED_APPROVAL = ['PutRules', 'ProduceOrder', 'DelayOrderNotice'];

/** The events that can exist only for a legal order whose `ProduceOrder` was approved. */
export const ORDER_EFFECTS = ['OrderNotice', 'OrderKeyUsed', 'OrderItemDisclosed', 'OrderProduced'];

/** The kinds of action whose operations each concern a single account. */
const SINGLE_ACCOUNT_ACTIONS = ['accounts', 'credentials', 'disclose', 'policy-reset'] as const;
/** The operations of the kind `restore` that concern a single account. */
const SINGLE_ACCOUNT_RESTORES = ['ResumeAccount', 'RetrieveObjects', 'SuspendAccount'] as const;
export type SingleAccountAction = (typeof SINGLE_ACCOUNT_ACTIONS)[number];

/** Returns whether a statement concerns one account, which its `input.AccountId` must then name. */
export const isSingleAccount = ({ action, operation }: Pick<Statement, 'action' | 'operation'>): boolean =>
  SINGLE_ACCOUNT_ACTIONS.some((each) => each === action) ||
  SINGLE_ACCOUNT_RESTORES.some((each) => each === operation);

/**
 * Returns why a request cannot be signed or run, if it concerns one account and its input does not name it.
 * Otherwise it returns undefined.
 */
export const accountProblem = (statement: Statement): string | undefined =>
  isSingleAccount(statement) && typeof statement.input.AccountId !== 'string'
    ? 'This request does not name its account in AccountId. It was edited.'
    : undefined;

/**
 * Returns whether the signers approved an action on this account. The operator's log has the actions on all
 * accounts.
 */
export function isForAccount(statement: Statement, account: string): boolean {
  if (account === OPERATOR_ACCOUNT) return true;
  const { AccountId } = statement.input;
  return AccountId === undefined ? !isSingleAccount(statement) : AccountId === account;
}

/**
 * Returns whether a logged call of one of `OPERATIONS_NEEDING_APPROVAL` was exempt from approval, for example
 * as a dry run.
 */
export function isExempt({ envelope, body }: ParsedEvent): boolean {
  const input = body?.requestParameters;
  if (envelope.name === 'UpdateAccessKey') return input?.status !== 'Active';
  if (['ResumeAccount', 'MarkHsmHostLost'].includes(envelope.name)) return input?.dryRun === true;
  // A repeated PromoteServer only completes the first one. It is recognized by not being copied to any
  // account's log.
  return (
    envelope.name === 'PromoteServer' &&
    envelope.account === OPERATOR_ACCOUNT &&
    envelope.shared === undefined
  );
}
