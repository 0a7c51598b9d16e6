/** The errors for stored object content that is damaged or missing. */

/** An error about one stored file. */
abstract class ContentError extends Error {
  /** The name of the file, in hexadecimal. */
  readonly generation: string;

  constructor(generation: Uint8Array, what: string, cause?: unknown) {
    const name = Buffer.from(generation).toString('hex');
    super(`object file ${name}: ${what}`, cause === undefined ? undefined : { cause });
    this.generation = name;
  }
}

/**
 * A stored object failed authentication or does not match its database row. The affected bytes are never
 * returned.
 */
export class AlteredObject extends ContentError {
  override readonly name = 'AlteredObject';
  readonly code = 'altered';
}

/** A database row refers to content that is not in the data folder or the external bucket. */
export class MissingObject extends ContentError {
  override readonly name = 'MissingObject';
  readonly code = 'missing';
}

const ADVICE = 'lockholm admin scrub --report shows whether the backup had a good copy';

/** Creates a MissingObject error with advice for the operator. */
export const missing = (generation: Uint8Array, cause?: unknown): MissingObject =>
  new MissingObject(
    generation,
    `the content of an object is not in the data folder or bucket. ${ADVICE}`,
    cause,
  );

/** Creates an AlteredObject error with advice for the operator. `what` describes the check that failed. */
export const altered = (generation: Uint8Array, what: string): AlteredObject =>
  new AlteredObject(
    generation,
    `${what}. It was changed, replaced or damaged outside of Lockholm. ${ADVICE}`,
  );
