import type { Checksum, Manifest } from './manifest.ts';

/** A byte range of the plaintext. `end` is exclusive. */
export interface Range {
  readonly start: number;
  readonly end: number;
}

/** An opened object, whether it is stored in one file or in several. */
export interface Content {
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
