/**
 * The service behind the operator's socket. Its calls go through the same pipeline as all others, by a caller of
 * type Operator, and are journalled under OPERATOR_ACCOUNT. Why it is a part of its own:
 * docs/decisions/operator-service.md.
 */
import type { Operation, Service } from '../core/call.ts';
import { OPERATOR_SERVICE } from '../platform/auth/authorizer.ts';
import type { OperatorOperation } from '../platform/service/operator/operation.ts';
import { announceRootRecipient } from './accounts/announce-root-recipient.ts';
import { createAccessKey } from './accounts/create-access-key.ts';
import { createAccount } from './accounts/create-account.ts';
import { listAccessKeys } from './accounts/list-access-keys.ts';
import { listAccounts } from './accounts/list-accounts.ts';
import { updateAccessKey } from './accounts/update-access-key.ts';
import { enforceApproval } from './custodians/gate.ts';
import { describeCustodians } from './custodians/operations/describe-custodians.ts';
import { reviewAction } from './custodians/operations/review-action.ts';
import { acknowledgeClock } from './operations/acknowledge-clock.ts';
import { getStatus } from './operations/get-status.ts';
import type { OperatorParts } from './parts.ts';

export const OPERATOR_EVENTS = 'lockholm';

/** Builds the service from the core operations and `more`, such as those for backups. Throws on a duplicate name. */
export function operatorService(parts: OperatorParts, more: readonly OperatorOperation[] = []): Service {
  const all = [
    getStatus(parts),
    createAccount(parts),
    listAccounts(parts),
    createAccessKey(parts),
    listAccessKeys(parts),
    updateAccessKey(parts),

    announceRootRecipient(parts),
    describeCustodians(parts),
    reviewAction(parts),
    acknowledgeClock(parts),
    ...more,
  ];
  const operations = new Map<string, Operation>();
  for (const operation of all.flatMap((one) => enforceApproval(one, parts))) {
    if (operations.has(operation.name))
      throw new Error(`two operator operations are named ${operation.name}`);
    operations.set(operation.name, operation);
  }
  return { name: OPERATOR_SERVICE, eventSource: OPERATOR_EVENTS, operations };
}
