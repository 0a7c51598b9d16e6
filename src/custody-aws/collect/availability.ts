/**
 * Recognises calls to a service that AWS does not offer in a Region. The service has no resources there, so
 * the failed call is not a gap.
 *
 * AWS may have added the service since the table below was written. So the call is always made, and any
 * answer from the service counts as usual. A failed call counts as empty only if the table lists the Region
 * or its partition, and the service's host cannot be looked up or the proxy does not connect to it. Behind a
 * proxy, a host that does not exist looks the same as an outage, so that case rests on the table alone, and
 * the report says so (../evaluate/sources.ts). A Region that does not answer at all is a gap of its own
 * (scope.ts).
 */

/** The Regions that lack CloudHSM, in the partitions that have it. */
export const REGIONS_WITHOUT_CLOUDHSM: readonly string[] = ['ap-east-2', 'ap-southeast-4', 'sa-west-1'];

/** The partitions and Regions that lack a service. Source: `endpoints.json` in botocore 1.45.11. */
const notOfferedIn: Readonly<Record<string, readonly string[]>> = {
  backup: ['aws-iso-e'],
  cloudhsm: [
    ...['aws-cn', 'aws-eusc', 'aws-iso', 'aws-iso-b', 'aws-iso-e', 'aws-iso-f'],
    ...REGIONS_WITHOUT_CLOUDHSM,
  ],
};

/** Whether the error shows that the service, named by its IAM prefix, does not exist in the Region. */
export function meansNotOffered(
  { service, error }: { readonly service: string; readonly error: string },
  partition: string,
  region: string,
): boolean {
  const places = notOfferedIn[service] ?? [];
  const isListed = places.includes(partition) || places.includes(region);
  return isListed && ['ENOTFOUND', 'EAI_AGAIN', 'EPROXY'].includes(error);
}
