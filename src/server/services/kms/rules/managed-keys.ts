/**
 * AWS managed keys: `alias/aws/<service>`, one per account and Region, created on first use by the service.
 * Their key policy lets the service use them on the account's behalf and the account read their metadata, and
 * nothing else (KMS developer guide, "AWS managed keys").
 */
import type { Caller } from '../../../../base/aws/call.ts';
import { accessDenied, type ServiceError } from '../../../../base/errors.ts';
import { arnOf, type KeyRecord } from '../key.ts';

const READ_METADATA = /^kms:(?:Describe|Get|List)/;
const USE = /^kms:(?:CreateGrant|Encrypt|Decrypt|ReEncrypt(?:From|To)|GenerateDataKey(?:WithoutPlaintext)?)$/;

/**
 * Throws AccessDeniedException for an AWS managed key, unless the call reads metadata or is a use by a
 * service.
 */
export function requireManagedKeyAccess(key: KeyRecord, action: string, caller: Caller): void {
  if (key.manager !== 'AWS' || READ_METADATA.test(action)) return;
  if (USE.test(action) && caller.invokedBy !== undefined) return;
  throw notAllowed(caller, action, arnOf(key));
}

/** Creates the error for an action that the policy of an AWS managed key does not allow. */
export const notAllowed = (caller: Caller, action: string, resource: string): ServiceError =>
  accessDenied(
    `User: ${caller.arn} is not authorized to perform: ${action} on resource: ${resource} ` +
      `because no resource-based policy allows the ${action} action`,
  );
