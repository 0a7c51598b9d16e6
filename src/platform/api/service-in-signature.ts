import type { HttpHead } from '@lockholm/base/net/http-head';

/**
 * Patterns for the credential of a SigV4 signature: `<access key id>/<date>/<Region>/<service>/aws4_request`,
 * whose slashes are percent-encoded in a query string.
 */
const IN_HEADER = /Credential=([^,\s]*)/;
const IN_QUERY = /(?:^|&)X-Amz-Credential=([^&]*)/;
const SERVICE = /^[a-z0-9-]{1,64}$/;

/** Returns the service in the scope of the signature, which is not verified yet. */
export function serviceInSignature(head: HttpHead): string | undefined {
  const header = head.get('authorization');
  const scope = header === undefined ? IN_QUERY.exec(head.query) : IN_HEADER.exec(header);
  const [, , , service = '', terminator] = (scope?.[1] ?? '').split(/\/|%2F/i, 5);
  return terminator === 'aws4_request' && SERVICE.test(service) ? service : undefined;
}
