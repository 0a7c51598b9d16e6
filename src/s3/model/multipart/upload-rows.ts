/** The database tables for multipart uploads in progress and for their parts. */

import { accountInArn } from '@lockholm/base/ids';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { defineTable } from '@lockholm/platform/database/table';
import type { Algorithm } from '../../content/digests.ts';
import type { Wrap } from '../../envelope/key-wrapping.ts';
import { type CopiedFrom, contentFile, type ObjectLock } from '../rows.ts';
import { partCharges, uploadCharges } from '../tallies.ts';

export interface UploadChecksum {
  readonly algorithm: Algorithm;
  readonly type: 'COMPOSITE' | 'FULL_OBJECT';
}

export interface UploadRow {
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** When a re-encryption last replaced its object key, in milliseconds since the epoch. */
  readonly rekeyed?: number;
  /** Set if an object with this key existed when the upload began. */
  readonly existed?: true;
  /** The ARN of the caller that began the upload, or the account id for a root user. Absent if anonymous. */
  readonly initiator?: string;
  /** The wrapped object key, which encrypts all parts. */
  readonly wrap: Wrap;
  /** The object's encrypted metadata, in base64. */
  readonly head: string;
  /** The checksum algorithm and type for the parts and the object, if the client specified them. */
  readonly checksum?: UploadChecksum;
  /** The Object Lock settings that were requested for the object. */
  readonly lock?: ObjectLock;
}

/** Multipart uploads in progress. The row id is `<bucket>/<key>`, U+0001, `<upload id>`. */
export const uploadTable = defineTable<UploadRow>({
  name: 'upload',
  sinceSchema: 16,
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
 * Returns when the upload got its object key, and which accounts may ask KMS to unwrap that key. An attacker
 * who had the server's files and access to one of these accounts since that time can decrypt every later
 * part.
 *
 * @param owner The account that owns the bucket.
 */
export function uploadKeyExposure({ created, rekeyed = created, wrap }: UploadRow, owner: string) {
  const accounts = wrap.by === 'kms' ? [owner, accountInArn(wrap.keyArn) ?? owner] : [];
  return { since: rekeyed, accounts };
}

export interface PartRow extends CopiedFrom {
  /** The unique name under which the part's content is stored. */
  readonly generation: string;
  /** The checksum of the part's ciphertext, with which damage can be detected without any key. */
  readonly gmac: string;
  readonly size: number;
  readonly modified: number;
  readonly head: string;
}

/** The uploaded parts. The row id is `<row id of the upload>/<part number>`. */
export const partTable = defineTable<PartRow>({
  name: 'upload-part',
  sinceSchema: 16,
  secret: 'none',
  backup: 'async',
  isDeciding: false,
  onReset: 'clear',
  token: 'none',
  files: { of: (row) => [contentFile(row)] },
  charges: partCharges,
});

export type StoredPart = Stored<PartRow>;
