/** Reads and writes data of any size for a command, in files or, for `-`, on the standard streams. */
import { type BigIntStats, createReadStream, createWriteStream, fstatSync } from 'node:fs';
import { lstat, open } from 'node:fs/promises';
import { Socket } from 'node:net';
import { type Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { getSystemErrorMessage } from 'node:util';
import { messageOf } from '@lockholm/base/errors';
import { writeFileDurably } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { release } from '@lockholm/base/release-buffer';
import { EXIT_USAGE, Failure } from './failure.ts';
import { partialPathOf } from './partial-output.ts';

export const STANDARD_STREAM = '-';

const CHUNK_BYTES = 1024 * 1024;
/** Below this length, a write of its own costs more than a copy. */
const SHORT_BYTES = 128 * 1024;

export interface DataInput extends Disposable {
  /** The path, or `Standard input`. */
  readonly name: string;
  /** The size in bytes, if the input is a regular file. */
  readonly size: number | undefined;
  /** The device and inode, which identify the file under any of its names. */
  readonly identity: Pick<BigIntStats, 'dev' | 'ino'>;
  /** Chunks of at most 1 MiB. A read error is a Failure. */
  readonly chunks: AsyncIterable<Buffer>;
}

function cannotBe(name: string, action: 'read' | 'written', error: unknown): Failure {
  if (error instanceof Failure) return error;
  const { errno } = error as NodeJS.ErrnoException;
  const reason = errno === undefined ? messageOf(error) : getSystemErrorMessage(errno);
  return new Failure(`${name} cannot be ${action}: ${reason}.`, undefined, error);
}

/** Opens a file or standard input. Rejects with a Failure. */
export async function openInput(path: string): Promise<DataInput> {
  const name = path === STANDARD_STREAM ? 'Standard input' : path;
  const fail = (error: unknown): never => {
    throw cannotBe(name, 'read', error);
  };
  const file = path === STANDARD_STREAM ? undefined : await open(path).catch(fail);
  const stats = fstatSync(file?.fd ?? 0, { bigint: true });
  if (stats.isDirectory()) {
    await file?.close();
    throw new Failure(`${name} is a folder. Name a file, or pack the folder into one with tar.`, EXIT_USAGE);
  }
  const stream = file?.createReadStream({ highWaterMark: CHUNK_BYTES }) ?? standardInput();
  async function* read(): AsyncGenerator<Buffer> {
    try {
      yield* stream;
    } catch (error) {
      fail(error);
    }
  }
  const size = stats.isFile() ? Number(stats.size) : undefined;
  return { name, size, identity: stats, chunks: read(), [Symbol.dispose]: () => void stream.destroy() };
}

/** `process.stdin` is used only for pipes and terminals, because it reads a block device as empty. */
const standardInput = (): Readable =>
  process.stdin instanceof Socket
    ? process.stdin
    : createReadStream('', { fd: 0, autoClose: false, highWaterMark: CHUNK_BYTES });

/** Rejects with a Failure if `writeOutputFile` would replace something that it must not. */
export async function requireWritable(
  path: string,
  mayOverwrite: boolean,
  { identity }: DataInput,
): Promise<void> {
  const existing = await lstat(path, { bigint: true }).catch(ignoreMissing);
  if (existing === undefined) return;
  if (!existing.isFile())
    throw new Failure(
      `${path} is not a regular file. Name a file with --output, or use --output - for standard output.`,
      EXIT_USAGE,
    );
  // The input may be the only copy, and a caller who may encrypt is not always allowed to decrypt.
  if (existing.dev === identity.dev && existing.ino === identity.ino)
    throw new Failure(`${path} is the input. Name another file with --output.`, EXIT_USAGE);
  if (!mayOverwrite)
    throw new Failure(
      `${path} already exists. Name another file with --output, or replace it with --overwrite.`,
      EXIT_USAGE,
    );
}

/** Yields the same bytes, with consecutive short chunks joined. Long chunks are not copied. */
async function* joinShort(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const short: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    const isLong = chunk.length >= SHORT_BYTES;
    if (bytes >= SHORT_BYTES || (isLong && bytes > 0)) {
      yield Buffer.concat(short.splice(0));
      bytes = 0;
    }
    if (isLong) yield chunk;
    else {
      short.push(chunk);
      bytes += chunk.length;
    }
  }
  if (bytes > 0) yield Buffer.concat(short);
}

/**
 * Writes a file with mode 0600, which gets its name only when `chunks` has ended and the data is durable. If
 * anything fails, it removes what it has written, and rejects with a Failure. Each chunk is freed once it is
 * written.
 */
export async function writeOutputFile(
  path: string,
  chunks: AsyncIterable<Buffer>,
  mayOverwrite: boolean,
): Promise<void> {
  async function* content(): AsyncGenerator<Buffer> {
    for await (const chunk of joinShort(chunks)) {
      // The next chunk is requested only after this one is written.
      yield chunk;
      release(chunk);
    }
  }
  try {
    const temporary = partialPathOf(path);
    await writeFileDurably(path, content(), 0o600, { temporary, mayReplace: mayOverwrite });
  } catch (error) {
    throw cannotBe(path, 'written', error);
  }
}

/** Resolves when standard output has accepted every byte, and frees the chunks. Rejects with a Failure. */
export async function writeStandardOutput(chunks: AsyncIterable<Buffer>, signal: AbortSignal): Promise<void> {
  // `process.stdout` ignores a short write to a file, and discards what is written to a block device.
  const target: Writable =
    process.stdout instanceof Socket ? process.stdout : createWriteStream('', { fd: 1, autoClose: false });
  // Other commands exit with 0 if their reader stops early. Here, 0 must mean that the output is complete.
  target.removeAllListeners('error').on('error', () => undefined);
  // `pipeline` would not wait for the last write to `process.stdout` itself.
  const output = new Writable({
    write(chunk, _, done) {
      target.write(chunk, (error) => {
        if (!error) release(chunk);
        done(error);
      });
    },
  });
  try {
    await pipeline(joinShort(chunks), output, { signal });
  } catch (error) {
    throw cannotBe('Standard output', 'written', error);
  }
}
