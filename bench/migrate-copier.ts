/**
 * The process that migrate.ts measures. It does for one bucket what `lockholm migrate objects` does: it
 * surveys, copies and compares. The time is that of these steps, without the start of the process.
 */
import { runSync, type Store, syncJob } from '../test/support/migration.ts';

export interface CopierOrder {
  readonly from: Store;
  readonly to: Store;
  readonly bucket: string;
  readonly toBucket?: string;
  readonly toAccount: string;
}

export interface CopierResult {
  readonly versions: number;
  readonly seconds: number;
  readonly peakMib: number;
}

const { from, to, bucket, toBucket = bucket, toAccount }: CopierOrder = JSON.parse(process.argv[2] ?? '');
const buckets = { sourceBucket: bucket, destinationBucket: toBucket, destinationAccount: toAccount };
// The stand-in keeps nothing, so the comparison reports each key that was copied.
const { job } = syncJob(from, to, { ...buckets, report: () => {} });
const began = performance.now();
const { versions } = (await runSync(job)).copied;
const seconds = (performance.now() - began) / 1000;
const result: CopierResult = {
  versions,
  seconds,
  peakMib: Math.round(process.resourceUsage().maxRSS / 1024),
};
console.log(JSON.stringify(result));
