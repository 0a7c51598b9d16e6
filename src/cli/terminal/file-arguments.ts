/** Reads and writes the files of `lockholm hsm` commands. Only the owner can open new files. */
import { open, readFile, unlink, writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { decodeText, requirePem } from '@lockholm/base/files/text-file';
import { EXIT_USAGE, Failure } from './failure.ts';
import { STDIN } from './secret-input.ts';

const reason = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? (error as Error).message;

/** Reads a whole file, or standard input for `-`. Rejects with a Failure. */
export async function readInput(path: string): Promise<Buffer> {
  try {
    return path === STDIN ? await buffer(process.stdin) : await readFile(path);
  } catch (error) {
    throw new Failure(`${path} cannot be read (${reason(error)}).`, EXIT_USAGE, error);
  }
}

/** Like `readInput`, for certificates in PEM. */
export const readPemInput = async (path: string): Promise<string> =>
  requirePem(decodeText(await readInput(path), path, { isLenient: true }), path);

export type WriteOnce = (content: Uint8Array | string) => Promise<void>;

/**
 * Creates a file, then runs `work` to fill it. Creating it first ensures that a bad path cannot lose a value
 * that the HSM returns only once. The file is removed if nothing was written. Rejects with a Failure if it
 * already exists.
 */
export async function writeNewFile<T>(path: string, work: (write: WriteOnce) => Promise<T>): Promise<T> {
  const file = await open(path, 'wx', 0o600).catch((error: unknown) => {
    throw cannotCreate(path, error);
  });
  let written = false;
  try {
    return await work(async (content) => {
      written = true;
      await file.writeFile(content);
      await file.sync();
    });
  } finally {
    await file.close();
    if (!written) await unlink(path);
  }
}

function cannotCreate(path: string, error: unknown): Failure {
  const taken = (error as NodeJS.ErrnoException).code === 'EEXIST';
  const why = taken
    ? 'already exists: name another, or move it away'
    : `cannot be created (${reason(error)})`;
  return new Failure(`The file ${path} ${why}. Nothing was done.`, EXIT_USAGE, error);
}

/** Writes or overwrites a file, or writes to standard output for `-`. Rejects with a Failure. */
export async function writeOutput(path: string, content: Uint8Array): Promise<void> {
  try {
    if (path === STDIN) process.stdout.write(content);
    else await writeFile(path, content, { mode: 0o600 });
  } catch (error) {
    throw new Failure(`${path} cannot be written (${reason(error)}).`, undefined, error);
  }
}
