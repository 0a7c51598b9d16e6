/**
 * Defines gaps: the parts of an AWS account that the custody report could not examine, usually because a call
 * failed. Failures with a common cause are merged into one gap. A gap affects only the answers that depend on
 * it.
 */

import { DENIED_BY_SCP } from '@lockholm/aws-clients/error-name';
import type { Topic } from './calls.ts';

/**
 * Something that could not be examined. Its topics are the parts of the report, such as `keys`, that it
 * leaves incomplete. Answers that depend on those parts are "Not known".
 */
export interface Gap {
  readonly topics: readonly Topic[];
  readonly account: string;
  readonly region: string;
  /** A phrase such as `kms:DescribeKey failed with AccessDeniedException`. */
  readonly reason: string;
  /**
   * The ARN of the affected key or resource. If it is absent, keys or resources may be missing from the
   * report.
   */
  readonly arn?: string;
  /** The service's IAM prefix, if the gap is one failed call. */
  readonly service?: string;
  /** The error code, if the gap is one failed call. */
  readonly error?: string;
}

/** The topics of a gap that hides a whole Region or account. */
export const EVERYTHING: readonly Topic[] = ['keys', 'expiry', 'hsms', 'data', 'access'];

/** About 20 services are called in each Region. If half of them fail in one way, they share a cause. */
const MANY_SERVICES = 10;

/** Whether an error code means "access denied". Each service has its own code for that. */
const isDenial = (error: string): boolean =>
  /Denied|Unauthorized|NotAuthorized|AuthorizationError|Forbidden/.test(error);

/**
 * Merges the gaps of a Region into one if many services fail there in the same way.
 *
 * A single test call cannot detect a denied Region, because policies that deny Regions usually exempt some
 * services. For example, Control Tower's policy exempts KMS. The report therefore makes all its calls, and
 * merges the failures afterwards.
 */
export function joinGaps(gaps: readonly Gap[]): readonly Gap[] {
  const alike = Map.groupBy(gaps, ({ account, region, error }) =>
    [account, region, error && isDenial(error) ? 'denied' : error].join(),
  );
  return [...alike.values()].flatMap((group) => {
    const [first] = group;
    if (!first?.error || new Set(group.map(({ service }) => service)).size < MANY_SERVICES) return group;
    const topics = [...new Set(group.flatMap((gap) => gap.topics))].sort();
    return { topics, account: first.account, region: first.region, reason: explain(first.error, group) };
  });
}

function explain(error: string, group: readonly Gap[]): string {
  if (group.some((gap) => gap.error === DENIED_BY_SCP))
    return 'A service control policy denies the Region: name the allowed ones with --region';
  if (isDenial(error))
    return 'Most calls are denied: allow those of --print-policy, or name the allowed Regions with --region';
  return `Most calls failed with ${error}`;
}
