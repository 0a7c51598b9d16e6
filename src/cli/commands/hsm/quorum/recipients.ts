/**
 * Determines whether the public key in a request that awaits the approval of HSM administrators, such as a
 * key export, is one of the wrapping keys that KMS creates for imports.
 *
 * The HSM identifies a recipient only by its fingerprint, and KMS logs the fingerprint of each wrapping key
 * that it creates. A manual search of the audit log could be fooled, because the requester can put any
 * fingerprint into a User-Agent. So this module makes the comparison, using only event fields that no client
 * can set.
 */

import type { LogEvent } from '@lockholm/base/aws/shapes/lockholm';
import { messageOf } from '@lockholm/base/errors';
import { crossesNetworkInPlaintext } from '@lockholm/base/net/loopback';
import type { Action, PendingRequest } from '@lockholm/keys/hsm/client/oversight';
import { loadProfile, type ProfileOptions } from '../../../client/api-profile.ts';
import { Failure } from '../../../terminal/failure.ts';

/** The holder of the private key that belongs to a request's public key. */
export type Recipient =
  | { readonly type: 'kms'; readonly keyArn: string; readonly server: string }
  /** `problem` is the reason why the log could not be read. If it is absent, the log has no such key. */
  | { readonly type: 'unknown'; readonly problem?: string };

export type ShownRequest = PendingRequest & { readonly recipient?: Recipient };

/**
 * How far back to search the audit log. KMS deletes a wrapping key after a day, and the second day allows for
 * a wrong clock.
 */
const SINCE = '2d';

/**
 * Adds the recipient to each request that has a public key. If the audit log cannot be read, the recipient is
 * `unknown`.
 */
export async function withRecipients(
  requests: readonly PendingRequest[],
  options: ProfileOptions,
): Promise<readonly ShownRequest[]> {
  if (requests.every(({ action }) => !fingerprintIn(action))) return requests;
  const recipientOf = await readWrappingKeys(options).catch(
    (error: unknown) => (): Recipient => ({ type: 'unknown', problem: messageOf(error) }),
  );
  return requests.map((request) => {
    const fingerprint = fingerprintIn(request.action);
    return fingerprint ? { ...request, recipient: recipientOf(fingerprint) } : request;
  });
}

function fingerprintIn(action: Action): string | undefined {
  if (action.type === 'export') return action.recipient?.fingerprint;
  return action.type === 'trustKey' ? action.key.fingerprint : undefined;
}

async function readWrappingKeys(options: ProfileOptions): Promise<(fingerprint: string) => Recipient> {
  const { endpoint } = await loadProfile(options);
  if (crossesNetworkInPlaintext(endpoint))
    throw new Failure(`${endpoint.origin} uses plain HTTP, so an attacker on the network could forge it.`);
  // Import the API client only now, because it is slow to load and other requests do not need it.
  const { TenantLog } = await import('../../audit/tenant-log.ts');
  const { data, profile, endpointUrl, region } = options;
  const search = { event: 'GetParametersForImport', since: SINCE };
  const log = await TenantLog.open({ data, profile, endpointUrl, region, ...search });
  const keyArns = new Map((await log.last(Number.POSITIVE_INFINITY)).flatMap(wrappingKeyOf));
  return (fingerprint) => {
    const keyArn = keyArns.get(fingerprint);
    return keyArn === undefined ? { type: 'unknown' } : { type: 'kms', keyArn, server: endpoint.origin };
  };
}

/** Returns the wrapping key that an event records, if any, and the KMS key that it is for. */
function wrappingKeyOf({ Source, ErrorCode, Resources: [keyArn], Record }: LogEvent) {
  const fingerprint: unknown = JSON.parse(Record).additionalEventData?.wrappingKeySha256;
  const isMade = Source === 'kms.amazonaws.com' && ErrorCode === undefined;
  return isMade && typeof fingerprint === 'string' && keyArn ? [[fingerprint, keyArn] as const] : [];
}
