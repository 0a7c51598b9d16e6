/** The interface through which operations read the plaintext of a stored object. */

import type { Checksum, Manifest } from './manifest.ts';

/** A range of bytes. `end` is exclusive. */
export interface Range {
  readonly start: number;
  readonly end: number;
}

/** The range to pass when an object is opened only for its manifest, which has its size and digests. */
export const NO_DATA: Range = { start: 0, end: 0 };

/** An opened object, whether it is stored in one file or in several. */
export interface Content {
  /** The object's size and digests, which have been authenticated. */
  readonly manifest: Manifest;
  /** Returns the checksum of a part, if the object has a composite checksum. */
  partChecksum?(part: Range): Checksum | undefined;
  /** Returns the whole range if the object is small enough to be held in memory, and undefined otherwise. */
  bytes(range: Range): Buffer[] | undefined;
  /**
   * Yields plaintext in batches, and may throw AlteredObject midway. The caller MUST iterate it or call
   * `close`.
   */
  read(range: Range): AsyncGenerator<readonly Buffer[]>;
  close(): Promise<void>;
}
