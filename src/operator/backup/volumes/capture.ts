/** A capture is the content of a volume or snapshot at one instant, for backups: docs/formats/volume-capture.md. */

import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { defineTable } from '../../../platform/database/table.ts';
import { ignoreLost } from '../repository/copies.ts';
import { pathWithin } from '../repository/folder.ts';

export interface Capture {
  /** The id of the row, of the frozen image and of the manifest. */
  readonly id: string;
  /** The id of the volume or snapshot. */
  readonly disk: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly pool: string;
  /** In bytes. */
  readonly size: number;
  readonly encrypted: boolean;
  /** The hash of the manifest, in hexadecimal. */
  readonly sha256: string;
}

export const CAPTURES_FOLDER = 'volume-captures';
export const manifestPath = (id: string): string => `${CAPTURES_FOLDER}/${id}`;
/** Returns the path under which a repository has a block. No data folder has this file. */
export const blockPath = (sha256: string): string => `volume-blocks/${sha256}`;

export const captureTable = defineTable<Capture>({
  name: 'volume-capture',
  sinceSchema: 7,
  secret: 'none',
  backup: 'async',
  isDeciding: false,
  // A capture is dropped once its volume or snapshot is gone.
  onReset: 'keep',
  token: 'none',
  files: { of: ({ id, sha256 }) => [{ path: manifestPath(id), range: 'whole', isList: false, sha256 }] },
});

const INDEX_SIZE = 4;
const ENTRY_SIZE = INDEX_SIZE + 32;

export type ManifestEntry = readonly [index: number, sha256: string];

export function encodeEntry([index, sha256]: ManifestEntry): Buffer {
  const entry = Buffer.alloc(ENTRY_SIZE);
  entry.writeUInt32BE(index);
  entry.write(sha256, INDEX_SIZE, 'hex');
  return entry;
}

/** The hashes of the stored blocks of a capture, in order of their indexes. */
export class Manifest {
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** Returns undefined if the file is missing or differs from what the row says. */
  static async read(data: string, { id, sha256 }: Capture): Promise<Manifest | undefined> {
    const bytes = await readFile(pathWithin(data, manifestPath(id))).catch(ignoreLost);
    return bytes && hash('sha256', bytes, 'hex') === sha256 ? new Manifest(bytes) : undefined;
  }

  *[Symbol.iterator](): Generator<ManifestEntry> {
    for (let at = 0; at < this.#bytes.length; at += ENTRY_SIZE)
      yield [this.#bytes.readUInt32BE(at), this.#hashAt(at)];
  }

  get(index: number): string | undefined {
    for (let low = 0, high = this.#bytes.length / ENTRY_SIZE; low < high; ) {
      const middle = (low + high) >>> 1;
      const found = this.#bytes.readUInt32BE(middle * ENTRY_SIZE);
      if (found === index) return this.#hashAt(middle * ENTRY_SIZE);
      if (found < index) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  #hashAt(at: number): string {
    return this.#bytes.toString('hex', at + INDEX_SIZE, at + ENTRY_SIZE);
  }
}
