/**
 * Encrypts an object's body into a file or another sink, and computes the digests of the plaintext in the
 * same pass.
 */
import type { Sink } from '../envelope/sealed-bytes.ts';
import { SealedFile, type SealedFileOptions } from '../envelope/sealed-file.ts';
import { type BodyDigests, createBodyDigester, type RequestedDigests } from './digests.ts';

/** The options of a writer. They are plain data, so that they can be sent to another thread. */
export interface BodyWriterOptions extends SealedFileOptions, RequestedDigests {}

export interface BodyWriter {
  /**
   * Adds plaintext. If a promise is returned, the caller MUST await it before reusing the piece or calling
   * again.
   */
  write(piece: Buffer): Promise<void> | undefined;
  /** Returns the digests of the plaintext. It can be called only once, after the last `write`. */
  digests(): BodyDigests | Promise<BodyDigests>;
  /**
   * Appends the encrypted manifest (the object's size and digests), and makes the output durable. For an
   * object that is small enough to share a file with others, it writes nothing and returns the whole
   * ciphertext.
   */
  finish(sealedManifest: Uint8Array): Promise<Buffer | undefined>;
  /** Returns the checksum of the ciphertext. It can be called only once, after `finish`. */
  gmac(): string;
  /** Removes what was written. */
  abort(): Promise<void>;
}

/** Creates a writer that hashes and encrypts on the current thread. */
export function createBodyWriter({ md5, checksums, ...options }: BodyWriterOptions, sink: Sink): BodyWriter {
  const digester = createBodyDigester({ md5, checksums });
  const file = new SealedFile(options, sink);
  return {
    write(piece) {
      digester.update(piece);
      return file.write(piece);
    },
    digests: () => digester.digests(),
    finish: (sealedManifest) => file.finish(sealedManifest),
    gmac: () => file.gmac(),
    abort: () => file.abort(),
  };
}
