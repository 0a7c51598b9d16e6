/**
 * The interface to the storage of encrypted object content. It is implemented for the local data folder
 * (folder-store.ts) and for an external S3 bucket (bucket/bucket-store.ts).
 */

import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { PackLocation } from '../envelope/pack-location.ts';
import type { SealedBytes, Sink } from '../envelope/sealed-bytes.ts';
import type { BodyWriter, BodyWriterOptions } from './body-writer.ts';
import type { Packed, Packs } from './packs.ts';

/**
 * The location of content: its generation (a unique random name), and, for a small object, its place in a
 * pack, which is a file that many small objects share.
 */
interface ContentName {
  readonly generation: string;
  readonly place?: PackLocation | undefined;
}

export interface ContentWriter extends Omit<BodyWriter, 'finish'> {
  /** Resolves when the content is durable, or with its location if it was queued for a pack. */
  finish(sealedManifest: Uint8Array): Promise<Packed | undefined>;
}

/**
 * Stores immutable content. Content is written once under a new name, and has no effect until a database row
 * refers to it.
 * - The database commit that first refers to content MUST include the row changes from `adopt`, and be
 *   followed by `confirm`.
 * - The commit that removes the reference MUST include the change from `release`, and be followed by
 *   `remove`.
 */
export interface ContentStore {
  /** The files that small objects share. Undefined for an external bucket. */
  readonly packs: Packs | undefined;
  /** Returns a new, unpredictable generation. */
  newName(): string;
  /** Starts to write a body of about `length` bytes. */
  createWriter(generation: string, length: number, options: BodyWriterOptions): ContentWriter;
  locate(name: ContentName): SealedBytes;
  /**
   * Starts to replace content that is damaged or missing. Nothing changes before `finish`, and the caller
   * MUST have verified the bytes by then. Calls MUST NOT overlap.
   */
  rewrite(name: ContentName): Promise<Sink>;
  /**
   * Lists the content whose generation begins with `prefix`. It is defined only for a bucket, where reads are
   * costly.
   */
  readonly list: ((prefix: string) => AsyncIterable<{ generation: string; size: number }>) | undefined;
  /**
   * Whether content outside packs is known to be missing. An external bucket always returns false, because
   * finding out would need a network request.
   */
  isMissing(generation: string): boolean;
  /** Returns the change that protects new content from garbage collection. */
  adopt(generation: string): RowsChange | Promise<RowsChange>;
  /**
   * Reports that a row refers to new content. Without this call, the server's next startup scans the data
   * folder for unreferenced files.
   */
  confirm(generation: string): void;
  /**
   * Reports that content may have lost its row without a call to `remove`, so that the next startup scans the
   * data folder for unreferenced files.
   */
  leaveToSweep(): void;
  /** Returns the change that makes content eligible for garbage collection. */
  release(generations: readonly string[]): RowsChange;
  /**
   * Reports content that no row refers to. It is deleted in the background, once the backup no longer needs
   * it.
   */
  remove(generations: readonly string[]): void;
  /** Waits for the deletions that free local disk space. */
  finishRemovals(): Promise<void>;
}
