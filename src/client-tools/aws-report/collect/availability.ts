/**
 * Recognises calls to a service that AWS does not offer in a Region. The service has no resources there, so
 * the failed call is not a gap.
 *
 * Neither sign is enough alone. AWS may have added the service since the table below was written, and a name
 * can fail to resolve because of an outage. So the call is always made, and counts as empty only if the table
 * lists the Region and the service's host was not found. Any answer from the service counts as usual.
 */

/** The partitions and Regions that lack a service. Source: `endpoints.json` in botocore 1.45.11. */
const notOfferedIn: Readonly<Record<string, readonly string[]>> = {
  backup: ['aws-iso-e'],
  cloudhsm: [
    ...['aws-cn', 'aws-eusc', 'aws-iso', 'aws-iso-b', 'aws-iso-e', 'aws-iso-f'],
    ...['ap-east-2', 'ap-southeast-4', 'sa-west-1'],
  ],
};

/** The codes with which a resolver, or an HTTP proxy in its place, reports a host that does not exist. */
const HOST_NOT_FOUND = ['ENOTFOUND', 'EAI_AGAIN', 'EPROXY'];

/** Whether the error shows that the service, named by its IAM prefix, does not exist in the Region. */
export const meansNotOffered = (
  { service, error }: { readonly service: string; readonly error: string },
  partition: string,
  region: string,
): boolean =>
  HOST_NOT_FOUND.includes(error) &&
  (notOfferedIn[service] ?? []).some((place) => place === partition || place === region);
