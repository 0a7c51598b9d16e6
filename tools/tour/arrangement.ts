/** An arrangement is one way to encrypt the file: the stored object, and its subject in the custody report. */
export const BUCKET = 'tour';

export interface Arrangement {
  /** The number of the worked case, as in docs/try/who-can-read-it.md. */
  readonly number: string;
  readonly name: string;
  /** The key of the object in BUCKET. */
  readonly object: string;
  /** For `lockholm custody report`: the KMS key, or the S3 root. */
  readonly subject: string;
  /** SHA-256 of the key material, where the tenant knows it. */
  readonly knownMaterial?: string;
}
