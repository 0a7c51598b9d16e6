/**
 * Finds the objects whose copies the destination's lifecycle rules would soon delete. A copy has the date of
 * its original, so a rule can expire it as soon as it is written.
 */
import { DAY_MS } from '@lockholm/base/clock';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import type { BucketConnection } from '../objects/connection.ts';
import { RequestError } from '../objects/errors.ts';
import type { KeyPair } from '../objects/listing.ts';
import { isMarker } from '../objects/page.ts';

/** A copy must outlast the run by this number of days. The advice for the cause `expires` states it too. */
const MIN_DAYS = 7;

/**
 * An enabled lifecycle rule. A limit that the rule lacks is NaN, and `date` is in milliseconds since the
 * epoch. Filters by tag or size are left out, so the rule may match more objects than it does in the bucket.
 */
export interface ExpiryRule {
  readonly prefix: string;
  readonly days: number;
  readonly date: number;
  readonly noncurrentDays: number;
}

/** Returns the enabled lifecycle rules of a bucket. Rejects with RequestError. */
export async function readExpiryRules(bucket: BucketConnection): Promise<readonly ExpiryRule[]> {
  const body = await bucket.fetch({ method: 'GET', query: { lifecycle: '' } }).catch((error: unknown) => {
    if (error instanceof RequestError && error.code === 'NoSuchLifecycleConfiguration') return undefined;
    throw error;
  });
  return (body ? parseXml(body, 'LifecycleConfiguration').all('Rule') : [])
    .filter((rule) => rule.one('Status')?.token === 'Enabled')
    .map((rule) => ({
      prefix: (rule.one('Filter')?.one('And') ?? rule.one('Filter') ?? rule).one('Prefix')?.text ?? '',
      days: Number(rule.one('Expiration')?.one('Days')?.token),
      date: Date.parse(rule.one('Expiration')?.one('Date')?.token ?? ''),
      noncurrentDays: Number(rule.one('NoncurrentVersionExpiration')?.one('NoncurrentDays')?.token),
    }));
}

/** Whether a rule may expire the copy of one of a key's versions within MIN_DAYS. */
export function expiresSoon(rules: readonly ExpiryRule[], { key, sourceVersions }: KeyPair): boolean {
  const [current] = sourceVersions;
  if (current === undefined) return false;
  const limit = Date.now() + MIN_DAYS * DAY_MS;
  return rules.some(
    ({ prefix, days, date, noncurrentDays }) =>
      key.startsWith(prefix) &&
      ((!isMarker(current) && (date <= limit || current.date + days * DAY_MS <= limit)) ||
        // In a bucket with lifecycle rules, a copy is noncurrent only from the time of the next write.
        (sourceVersions.length > 1 && noncurrentDays <= MIN_DAYS)),
  );
}
