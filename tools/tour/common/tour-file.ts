/**
 * The file that each arrangement encrypts. It is random on each run, so its content cannot be known in
 * advance.
 */
import { createHash, randomBytes } from 'node:crypto';

const ROWS = 2_000;
const SECRET_SIZE = 16;

export interface TourFile {
  readonly bytes: Buffer;
  readonly sha256: string;
  /** Sample lines to search for in the data folder. */
  readonly lines: readonly string[];
}

export function newFile(): TourFile {
  const rows = Array.from(
    { length: ROWS },
    (_, row) => `patient ${String(row).padStart(5, '0')} finding ${randomBytes(SECRET_SIZE).toString('hex')}`,
  );
  const bytes = Buffer.from(`${rows.join('\n')}\n`);
  const lines = [0, ROWS / 2, ROWS - 1].map((row) => rows[row] ?? '');
  return { bytes, sha256: hashOf(bytes), lines };
}

export const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

/** Compares the result with the stored file. Throws if they differ. */
export function assertSameFile(got: Uint8Array, { sha256 }: TourFile): void {
  const found = hashOf(got);
  if (found !== sha256) throw new Error(`not the file: ${got.length} bytes with SHA-256 ${found}`);
}
