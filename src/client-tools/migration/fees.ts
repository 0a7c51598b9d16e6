/** Estimates the fees that AWS charges for downloading the objects of a migration. */
import type { Totals } from '../copier/contract.ts';

/**
 * AWS's list prices in US dollars for us-east-1: data transfer to the internet (first 10 TB of a month), and
 * GET requests for S3 Standard. The figures are from public texts that quote AWS's price list, read on
 * 2026-12-30. The current prices are at https://aws.amazon.com/s3/pricing/.
 */
const USD_PER_GIB = 0.09;
const USD_PER_GET = 0.0004 / 1000;

/**
 * Returns the fees in US dollars, rounded up to a cent. The estimate ignores free tiers, discounts above 10
 * TB, listings, retrieval from colder storage classes, and KMS.
 */
export const estimateFees = ({ bytes, versions }: Totals): number =>
  Math.ceil(100 * ((bytes / 2 ** 30) * USD_PER_GIB + versions * USD_PER_GET)) / 100;
