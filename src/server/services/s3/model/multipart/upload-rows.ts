/** The rows of multipart uploads and of their parts. */

import { accountInArn } from '../../../../../base/ids.ts';
import type { Stored } from '../../../../platform/database/rows-contract.ts';
import { defineTable } from '../../../../platform/database/table.ts';
import type { Algorithm } from '../../content/digests.ts';
import type { Wrap } from '../../envelope/object-keys.ts';
import { type CopiedFrom, contentFile, type ObjectLock } from '../rows.ts';
import { partCharges, uploadCharges } from '../tallies.ts';

export interface UploadChecksum {
  readonly algorithm: Algorithm;
  readonly type: 'COMPOSITE' | 'FULL_OBJECT';
}

export interface UploadRow {
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** When a rekey last replaced its object key, in milliseconds since the epoch. */
  readonly rekeyed?: number;
  /** Set if an object with this key existed when the upload began. */
  readonly existed?: true;
  /** The ARN of the caller that began the upload, or the account of a root. Absent if anonymous. */
  readonly initiator?: string;
  readonly wrap: Wrap;
  readonly head: string;
  /** The checksum algorithm and type for the parts and the object, if the client specified them. */
  readonly checksum?: UploadChecksum;
  /** The lock of the object. */
  readonly lock?: ObjectLock;
}

/** Multipart uploads in progress: `<bucket>/<key>`, U+0001, `<upload id>`. */
export const uploadTable = defineTable<UploadRow>({
  name: 'upload',
  sinceSchema: 9,
  secret: {
    kind: 'data-key',
    renewal: { byOwner: 'It needs the owner’s permissions on the KMS key: lockholm key rekey.' },
    isPerObject: true,
  },
  backup: 'async',
  isDeciding: false,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: uploadCharges,
});

export type StoredUpload = Stored<UploadRow>;

/**
 * Returns since when an upload has had its object key, and the accounts that may ask KMS to unwrap it. A
 * thief who had the files and could act in one of them since then can decrypt every later part. `owner` is
 * the bucket's account.
 */
export function exposureOf({ created, rekeyed = created, wrap }: UploadRow, owner: string) {
  const accounts = wrap.by === 'kms' ? [owner, accountInArn(wrap.keyArn) ?? owner] : [];
  return { since: rekeyed, accounts };
}

export interface PartRow extends CopiedFrom {
  readonly generation: string;
  /** See `ObjectRow.gmac`. */
  readonly gmac: string;
  readonly size: number;
  readonly modified: number;
  readonly head: string;
}

/** Their parts: `<row of the upload>/<part number>`. */
export const partTable = defineTable<PartRow>({
  name: 'upload-part',
  sinceSchema: 9,
  secret: 'none',
  backup: 'async',
  isDeciding: false,
  onReset: 'clear',
  token: 'none',
  files: { of: (row) => [contentFile(row)] },
  charges: partCharges,
});

export type StoredPart = Stored<PartRow>;
