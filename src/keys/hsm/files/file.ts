/**
 * An HSM's file, accessed through an inherited descriptor. The host opened it with O_DSYNC, so writes are
 * durable when they return.
 */
import { randomBytes } from 'node:crypto';
import { fstatSync, ftruncateSync, readSync, writeSync } from 'node:fs';
import { diskFull } from '../protocol/errors.ts';

const CHUNK = 1024 * 1024;
/** The error codes that mean that the disk or a quota is full. */
const full = ['ENOSPC', 'EDQUOT', 'EFBIG'];

/** A file that detects writes by other programs from its ctime, which only the kernel can set. */
export class StoreFile {
  readonly #fd: number;
  /** The file's ctime after the last write or `trust`, in nanoseconds. */
  #changed: bigint;
  /** Called before a write if another program changed the file. If it throws, nothing is written. */
  guard: () => void = () => undefined;

  constructor(fd: number) {
    this.#fd = fd;
    this.#changed = this.#stat().ctimeNs;
  }

  get size(): number {
    return Number(this.#stat().size);
  }

  /** Whether another program changed the file since the last write or `trust`. */
  get touched(): boolean {
    return this.#stat().ctimeNs !== this.#changed;
  }

  /** Whether the file was deleted: everything written to it is lost. */
  get isGone(): boolean {
    return this.#stat().nlink === 0n;
  }

  /** Accepts the present content after it was verified. */
  trust(): void {
    this.#changed = this.#stat().ctimeNs;
  }

  /** Reads `size` bytes at `offset`, or fewer at the end of the file. */
  read(offset: number, size: number): Buffer {
    const out = Buffer.alloc(size);
    let at = 0;
    while (at < size) {
      const read = readSync(this.#fd, out, at, size - at, offset + at);
      if (read === 0) break;
      at += read;
    }
    return out.subarray(0, at);
  }

  /** Reads from `offset` to the end of the file. */
  readRest(offset: number): Buffer {
    const parts: Buffer[] = [];
    let at = offset;
    for (;;) {
      const part = this.read(at, CHUNK);
      parts.push(part);
      at += part.length;
      if (part.length < CHUNK) return Buffer.concat(parts);
    }
  }

  /**
   * Durably writes `data` at `offset`. Throws `full` if the disk is full. The write may then be partial, so a
   * retry must repeat all of it.
   */
  write(offset: number, data: Uint8Array): void {
    this.#change(() => {
      let at = 0;
      try {
        while (at < data.length) at += writeSync(this.#fd, data, at, data.length - at, offset + at);
      } catch (error) {
        if (!full.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
        throw diskFull();
      }
    });
  }

  /** Throws `full` unless the file can grow by `bytes`. */
  requireSpace(bytes: number): void {
    const { size } = this;
    try {
      // Use random bytes: a file system that compresses stores zeros without using space.
      this.write(size, randomBytes(bytes));
    } finally {
      this.truncate(size);
    }
  }

  truncate(size: number): void {
    this.#change(() => ftruncateSync(this.#fd, size));
  }

  zero(offset: number, size: number): void {
    const zeros = Buffer.alloc(Math.min(size, CHUNK));
    for (let at = 0; at < size; at += zeros.length) {
      this.write(offset + at, zeros.subarray(0, Math.min(zeros.length, size - at)));
    }
  }

  /** Overwrites everything before `end` that is not zero yet. */
  zeroBefore(end: number): void {
    for (let at = 0; at < end; at += CHUNK) {
      const part = this.read(at, Math.min(CHUNK, end - at));
      if (part.some((byte) => byte !== 0)) this.zero(at, part.length);
    }
  }

  /** Overwrites the file, then truncates it. */
  erase(): void {
    this.zero(0, this.size);
    this.truncate(0);
  }

  #change(write: () => void): void {
    if (this.touched) this.guard();
    try {
      write();
    } finally {
      this.trust();
    }
  }

  #stat() {
    return fstatSync(this.#fd, { bigint: true });
  }
}
