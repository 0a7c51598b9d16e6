/**
 * An arrangement is the file under one encryption option: the stored object, and its subject in the custody
 * report.
 */
import type { OptionId } from '../../../src/base/aws/shapes/lockholm.ts';

export const BUCKET = 'tour';
/** The bucket at the provider in which the customer's own server keeps its objects. */
export const PROVIDERS_BUCKET = 'rented';

export interface Arrangement {
  readonly option: OptionId;
  /** The key of the object in BUCKET. */
  readonly object: string;
  /** For `lockholm custody report`: the KMS key, or the S3 root. */
  readonly subject: string;
  /** SHA-256 of the key material, where the tenant knows it. */
  readonly knownMaterial?: string;
}
