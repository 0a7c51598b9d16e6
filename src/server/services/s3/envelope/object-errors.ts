/**
 * A stored object failed authentication or does not match the index. The affected bytes are never returned.
 */
export class AlteredObject extends Error {
  override readonly name = 'AlteredObject';
  readonly code = 'altered';
}

/** The index refers to content that is not in the data folder, or not in the bucket. */
export class MissingObject extends Error {
  override readonly name = 'MissingObject';
  readonly code = 'missing';
}

/** Creates a MissingObject error with advice for the operator. */
export const missing = (generation: Uint8Array, cause?: unknown): MissingObject =>
  new MissingObject(
    `the content of an object is not in the data folder or bucket (generation ${Buffer.from(generation).toString('hex')}): copy the object from a restored backup`,
    cause === undefined ? undefined : { cause },
  );

/** Creates an AlteredObject error with advice for the operator. `what` describes the check that failed. */
export const altered = (generation: Uint8Array, what: string): AlteredObject =>
  new AlteredObject(
    `object file ${Buffer.from(generation).toString('hex')}: ${what}. It was changed, replaced or damaged outside of ` +
      'Lockholm: restore it from a backup, and find out who can write there',
  );
