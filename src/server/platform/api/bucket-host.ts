/** Host names that select a bucket (S3 user guide, "Virtual hosting of buckets"). */
import type { HttpHead } from '../../../base/net/http-head.ts';

/** Tools for LocalStack, such as `tflocal`, put the bucket in front of these names. */
const DEV_DOMAINS = ['s3.localhost.localstack.cloud', 's3.localhost'];

/** Returns the domains whose subdomains are buckets. */
export const bucketDomains = (settings: {
  readonly dev: boolean;
  readonly s3Domain: string | null;
}): readonly string[] => [
  ...(settings.dev ? DEV_DOMAINS : []),
  ...(settings.s3Domain === null ? [] : [settings.s3Domain]),
];

/** Returns the bucket in the Host header, if there is one. The first domain that matches decides. */
export function bucketInHost(head: HttpHead, domains: readonly string[]): string | undefined {
  if (domains.length === 0) return undefined;
  const name = (head.get('host') ?? '').replace(/:[0-9]+$/, '').toLowerCase();
  const domain = domains.find((each) => name === each || name.endsWith(`.${each}`));
  return domain === undefined || domain === name ? undefined : name.slice(0, -domain.length - 1);
}
