/**
 * The process that migrate.ts measures. It does for one bucket what `lockholm migrate` does: it surveys,
 * copies and scans, and compares. The time is that of these steps, without the start of the process.
 */
import assert from 'node:assert/strict';
import { compareBucket } from '../src/client-tools/copier/objects/compare.ts';
import { copyBucket } from '../src/client-tools/copier/objects/copy.ts';
import { surveyBucket } from '../src/client-tools/copier/objects/survey.ts';
import { Adopter } from '../src/client-tools/migration/ciphertexts/adopter.ts';
import { copyJob, lockholmOf, type Store } from '../test/support/migration.ts';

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

const { from, to, ...buckets }: CopierOrder = JSON.parse(process.argv[2] ?? '');
const noKms = () => assert.fail('the objects have no ciphertexts');
// Random content can begin like a message. Without keys, that is reported and costs no call.
const scanner = new Adopter({
  sourceKms: noKms,
  kms: noKms,
  regions: [],
  keyFor: () => undefined,
  contexts: [],
  lockholm: lockholmOf(to),
  report: () => {},
});
// The stand-in keeps nothing, so the comparison reports each key that was copied.
const { job } = copyJob(from, to, { ...buckets, scanner, report: () => {} });
const began = performance.now();
await surveyBucket(job);
const { versions } = await copyBucket(job);
await compareBucket(job);
const seconds = (performance.now() - began) / 1000;
const result: CopierResult = {
  versions,
  seconds,
  peakMib: Math.round(process.resourceUsage().maxRSS / 1024),
};
console.log(JSON.stringify(result));
