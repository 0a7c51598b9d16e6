/** The object that says which server owns a prefix (docs/internals/formats/content-bucket.md, "Marker"). */

import { randomUUID } from '../../../../../base/crypto/random.ts';
import { canonicalJson } from '../../../../../base/text/canonical-json.ts';
import type { BucketClient } from '../../../../platform/bucket/client.ts';
import { BucketError } from '../../../../platform/bucket/errors.ts';

export interface Marker {
  readonly owner: string;
  /** The owner replaces it regularly, so a copy of its data folder soon has another. */
  readonly lease: string;
}

export const MARKER_KEY = 'owner.json';
/**
 * Relative to the data folder. A restore leaves its marker there, because it cannot write rows without the
 * seal.
 */
export const RESTORED_MARKER = `objects/${MARKER_KEY}`;
/** No server has this lease, so none deletes anything. */
export const DISPUTED = 'disputed';

export const newMarker = (): Marker => ({ owner: randomUUID(), lease: randomUUID() });

export const encodeMarker = ({ owner, lease }: Marker): Buffer =>
  Buffer.from(canonicalJson({ format: 1, lease, owner }));

/** Anything that is not a marker of this format counts as the marker of an unknown server. */
export function parseMarker(text: string): Marker {
  const [, lease = '', owner = ''] =
    /^\{"format":1,"lease":"([\w-]+)","owner":"([\w-]+)"\}$/.exec(text) ?? [];
  return { owner, lease };
}

export async function readMarker(client: BucketClient): Promise<Marker | undefined> {
  const bytes = await client.get(MARKER_KEY, 1024);
  return bytes && parseMarker(bytes.toString());
}

export const notEmpty = ({ url }: BucketClient): BucketError =>
  new BucketError(
    'refused',
    `${url} is not empty, and may have the objects of another server. Choose an unused prefix. Nothing was deleted.`,
  );

/** Rejects with BucketError unless the store works and the prefix is unused. */
export async function checkUnused(client: BucketClient): Promise<void> {
  // An interrupted check of access may have left its probe.
  for await (const { key } of client.list()) if (!key.startsWith('probe/')) throw notEmpty(client);
  await client.checkAccess();
}
