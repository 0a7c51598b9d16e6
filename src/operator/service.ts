/**
 * The service behind the operator's socket. Its calls go through the same pipeline as all others, with a
 * caller of type Operator, and are recorded in the audit log under OPERATOR_ACCOUNT. A separate way to change
 * accounts would bypass validation and the audit log.
 */

import type { Operation, Service } from '@lockholm/base/aws/call';
import { OPERATOR_SERVICE } from '@lockholm/platform/auth/authorizer';
import type { OperatorOperation } from '@lockholm/platform/service/operator/operation';
import { OPERATOR_EVENTS } from '@lockholm/platform/service/server-event';
import type { EnforcingParts } from './custodians/gate.ts';
import { enforceApproval } from './custodians/gate.ts';

/**
 * Builds the service, and enforces multi-party approval for the operations that require it. Throws on a
 * duplicate name.
 */
export function operatorService(parts: EnforcingParts, all: readonly OperatorOperation[]): Service {
  const operations = new Map<string, Operation>();
  for (const operation of all.flatMap((one) => enforceApproval(one, parts))) {
    if (operations.has(operation.name))
      throw new Error(`two operator operations are named ${operation.name}`);
    operations.set(operation.name, operation);
  }
  return { name: OPERATOR_SERVICE, eventSource: OPERATOR_EVENTS, operations };
}
