/**
 * Records of a journal file: u32 length of the payload, u32 that identifies the write that appended it,
 * payload. Big-endian. docs/internals/formats/journal-segments.md, "Records".
 */
import type { FileHandle } from 'node:fs/promises';

export const FRAME_HEAD = 8;
const CHUNK = 1024 * 1024;

export interface Frame {
  /**
   * The write that appended the record. A write is identified by the number of its first record in the
   * segment.
   */
  readonly origin: number;
  /** Whether the payload was erased, that is overwritten with zeros on purpose (top bit of the length). */
  readonly erased: boolean;
  /** A view of the reader's buffer. */
  readonly payload: Buffer;
}
export const ERASED = 0x8000_0000;

/**
 * Parses the frame at `at`. Returns `short` if its end is missing, and `bad` if no record can have such a
 * length.
 */
export function parseFrame(buffer: Buffer, at: number, max: number): Frame | 'short' | 'bad' {
  const left = buffer.length - at;
  if (left < FRAME_HEAD) return 'short';
  const word = buffer.readUInt32BE(at);
  const size = word & ~ERASED;
  if (size === 0 || size > max) return 'bad';
  if (left < FRAME_HEAD + size) return 'short';
  const start = at + FRAME_HEAD;
  return {
    origin: buffer.readUInt32BE(at + 4),
    erased: word >= ERASED,
    payload: buffer.subarray(start, start + size),
  };
}

/** Reads frames in order. */
export class FrameReader {
  readonly #file: FileHandle;
  readonly #max: number;
  #buffer = Buffer.alloc(0);
  /** Position of the next frame in the buffer, and of the buffer in the file. */
  #at = 0;
  #base: number;

  constructor(file: FileHandle, offset: number, max: number) {
    this.#file = file;
    this.#base = offset;
    this.#max = max;
  }

  get offset(): number {
    return this.#base + this.#at;
  }

  /** Returns the next frame without consuming it. */
  peek(): Frame | 'short' | 'bad' {
    return parseFrame(this.#buffer, this.#at, this.#max);
  }

  skip(frame: Frame): void {
    this.#at += FRAME_HEAD + frame.payload.length;
  }

  /** Reads more of the file. Returns false if there is no more at present. */
  async fill(): Promise<boolean> {
    const kept = this.#buffer.subarray(this.#at);
    const from = this.offset + kept.length;
    const size = Math.min(CHUNK, (await this.#file.stat()).size - from);
    if (size <= 0) return false;
    const buffer = Buffer.allocUnsafeSlow(kept.length + size);
    kept.copy(buffer);
    const { bytesRead } = await this.#file.read(buffer, kept.length, size, from);
    this.#base = this.offset;
    this.#at = 0;
    this.#buffer = buffer.subarray(0, kept.length + bytesRead);
    return bytesRead > 0;
  }
}
