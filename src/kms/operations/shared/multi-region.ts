/** Checks the preconditions of operations on multi-Region keys (KMS API reference, "ReplicateKey"). */
import { parseRegion, type Region } from '@lockholm/base/ids';
import type { Kms } from '../../dependencies.ts';
import { unsupported } from '../../errors.ts';
import { arnOf, type KeyRecord } from '../../model/key.ts';

/** Throws UnsupportedOperationException for a single-Region key. */
export function requireMultiRegion(key: KeyRecord): void {
  if (!key.multiRegion) throw unsupported(`${arnOf(key)} is not a multi-region key.`);
}

/** Parses a Region. Throws UnsupportedOperationException unless this server serves it. */
export function requireServed(text: string, kms: Kms): Region {
  const region = parseRegion(text);
  if (region === undefined || !kms.serves(region))
    throw unsupported(`The Region ${text} is not served here.`);
  return region;
}
