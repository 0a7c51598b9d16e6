/**
 * Restricts the use of AWS managed keys (KMS developer guide, "AWS managed keys"). Each service has one such
 * key per account and Region, `alias/aws/<service>`, which is created on first use. The service may use the
 * key on the account's behalf, and the account may only read its metadata.
 */
import type { Caller } from '@lockholm/base/aws/call';
import { accessDenied, type ServiceError } from '@lockholm/base/errors';
import { arnOf, type KeyRecord } from '../model/key.ts';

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
const notAllowed = (caller: Caller, action: string, resource: string): ServiceError =>
  accessDenied(
    `User: ${caller.arn} is not authorized to perform: ${action} on resource: ${resource} ` +
      `because no resource-based policy allows the ${action} action`,
  );
