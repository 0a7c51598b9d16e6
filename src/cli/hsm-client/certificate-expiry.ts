/** Shows a tenant when the certificate of a cluster or of its CA expires. Times are in ms since the epoch. */
import { DAY_MS } from '@lockholm/base/clock';
import { RENEW_COMMAND } from '@lockholm/base/text/hsm-commands';

const WARNING_DAYS = 90;

/**
 * Formats an expiry time. The year 9999 means that a certificate does not expire (RFC 5280, section 4.1.2.5).
 */
export const expiryText = (expires: number): string =>
  new Date(expires).getUTCFullYear() === 9999 ? 'never' : new Date(expires).toISOString();

/** Returns a warning with the command that renews the certificate, or undefined if the expiry is not near. */
export function expiryWarning(expires: number, clusterId: string): string | undefined {
  const left = expires - Date.now();
  if (left > WARNING_DAYS * DAY_MS) return undefined;
  const state = left < 0 ? 'has expired' : `expires within ${WARNING_DAYS} days`;
  return `The certificate of the cluster or of its CA ${state}: ${RENEW_COMMAND} --cluster-id ${clusterId}`;
}
