/**
 * Recognises calls to a service that AWS does not offer in a Region. The service has no resources there, so
 * the failed call is not a gap.
 *
 * AWS may have added the service since the table below was written. So the call is always made, and any
 * answer from the service counts as usual. A failed call counts as empty in two cases:
 *
 * - The table lists the Region, and the resolver says that the service's host does not exist.
 * - The table lists the whole partition, and the host cannot be looked up or the proxy does not connect to
 *   it. Behind a proxy, a host that does not exist looks the same as an outage, so this case rests on the
 *   table alone, and the report says so (../evaluate/sources.ts). It does not apply to single Regions, to
 *   which AWS adds services much more often.
 */

/** The partitions and Regions that lack a service. Source: `endpoints.json` in botocore 1.45.11. */
const notOfferedIn: Readonly<Record<string, readonly string[]>> = {
  backup: ['aws-iso-e'],
  cloudhsm: [
    ...['aws-cn', 'aws-eusc', 'aws-iso', 'aws-iso-b', 'aws-iso-e', 'aws-iso-f'],
    ...['ap-east-2', 'ap-southeast-4', 'sa-west-1'],
  ],
};

/** Whether the error shows that the service, named by its IAM prefix, does not exist in the Region. */
export function meansNotOffered(
  { service, error }: { readonly service: string; readonly error: string },
  partition: string,
  region: string,
): boolean {
  const places = notOfferedIn[service] ?? [];
  if (places.includes(partition)) return ['ENOTFOUND', 'EAI_AGAIN', 'EPROXY'].includes(error);
  return places.includes(region) && error === 'ENOTFOUND';
}
