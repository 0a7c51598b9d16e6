/**
 * Defines captures, and their manifests. A capture is a frozen image of a volume or EBS snapshot, which a
 * backup can copy while clients keep writing. Its manifest lists the hash of each block. Format:
 * docs/internals/formats/backups.md#volume-backups.
 */

import { hash } from 'node:crypto';
import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import type { VolumeError } from '@lockholm/keys/volume-host/errors';
import { BLOCK_SIZE, CAPTURES_FOLDER } from '@lockholm/keys/volume-host/layout';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import { ignoreDamage } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import { copyName, type Repository } from '../repository/repository.ts';

export interface Capture {
  /** The id of the capture's database row, which is also that of the frozen image and of the manifest. */
  readonly id: string;
  /** The id of the volume or snapshot. */
  readonly disk: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  /** The id of the pool, the group of images that share a data key and can share blocks. */
  readonly pool: string;
  /** In bytes. */
  readonly size: number;
  readonly encrypted: boolean;
  /** The hash of the manifest, in hexadecimal. */
  readonly sha256: string;
  /**
   * Set for a differential capture: the id of a full capture of the same volume. The manifest then lists only
   * the blocks that differ from that base.
   */
  readonly base?: string;
  /**
   * Set if the volume was detached: the version of its row. While the row keeps this version, the volume's
   * content cannot have changed.
   */
  readonly detachedVersion?: number;
  /**
   * One of the blocks that changed last before this capture, which older files of the host would lack. Absent
   * if no such block is known.
   */
  readonly sample?: ManifestEntry;
  /** The earlier captures with the same base that were kept in the repository, oldest first (hourly.ts). */
  readonly hourly?: readonly HourlyCapture[];
}

export type HourlyCapture = Pick<Capture, 'id' | 'time' | 'size' | 'sha256'>;

export interface CaptureResult {
  /**
   * The full captures that are no longer current. They MUST NOT be dropped until the repository has all
   * blocks of their replacements.
   */
  readonly obsolete: readonly Capture[];
  /** The ids of the volumes and snapshots that could not be captured. */
  readonly failed: readonly string[];
  /** The ids of the volumes and snapshots that have a current capture. */
  readonly captured: readonly string[];
}

export type DifferentialCapture = Capture & { readonly base: string };

export const isDifferential = (capture: Capture): capture is DifferentialCapture =>
  capture.base !== undefined;

export const manifestPath = (id: string): string => `${CAPTURES_FOLDER}/${id}`;
/** Returns the path under which a repository has a block. No data folder has this file. */
export const blockPath = (sha256: string): string => `volume-blocks/${sha256}`;
/** Returns the path under which a repository has a block or the manifest of a differential capture. */
const changePath = ({ base }: DifferentialCapture, name: string): string => `volume-changes/${base}/${name}`;
/**
 * If the repository file `name` belongs to a differential capture, returns the id of its base. Otherwise
 * returns undefined.
 */
export const baseOfCopy = (name: string): string | undefined =>
  /^files\/..\/volume-changes\+([^+]+)\+/.exec(name)?.[1];

export const pathOfManifest = (capture: Capture): string =>
  isDifferential(capture) ? changePath(capture, capture.id) : manifestPath(capture.id);

export const pathOfBlock = (capture: Capture, sha256: string): string =>
  isDifferential(capture) ? changePath(capture, sha256) : blockPath(sha256);

/** Returns the name of the repository file with a capture's manifest. */
export const manifestCopy = (capture: Capture): string => copyName(pathOfManifest(capture));

/** Returns the name of the repository file with a block that the capture's manifest lists. */
export const blockCopy = (capture: Capture, sha256: string): string => copyName(pathOfBlock(capture, sha256));

/** Returns the names of the repository files with a capture's manifest and with the blocks that it lists. */
export const copyNames = (capture: Capture, manifest: Manifest | undefined): readonly string[] => [
  manifestCopy(capture),
  ...Array.from(manifest?.blocks().keys() ?? [], (sha256) => blockCopy(capture, sha256)),
];

/** Like `copyNames`, with the manifest from the repository. A lost manifest lists no blocks. */
export const readCopyNames = async (repository: Repository, capture: Capture): Promise<readonly string[]> =>
  copyNames(capture, await Manifest.readFromRepository(repository, capture));

export const captureTable = defineTable<Capture>({
  name: 'volume-capture',
  sinceSchema: 16,
  secret: 'none',
  backup: 'async',
  isDeciding: false,
  // A reset of a development server keeps these rows, because a capture is dropped anyway once its volume or
  // snapshot is gone.
  onReset: 'keep',
  token: 'none',
  // A differential capture names no files, because changes.ts copies it to the repository before its row
  // exists.
  files: {
    of: ({ id, sha256, base }) =>
      base === undefined ? [{ path: manifestPath(id), range: 'whole', isList: false, sha256 }] : [],
  },
  charges: 'none',
});

/** Returns all captures, oldest first. */
export const listCaptures = async (rows: Pick<Rows, 'scan'>): Promise<readonly Capture[]> =>
  (await Array.fromAsync(scanAll(rows, captureTable, ''), ({ value }) => value)).sort(
    (a, b) => a.time - b.time,
  );

/**
 * Returns the time of the content that a restore would give to a disk with these captures. A later full
 * capture does not count, because it may not be completely copied yet.
 */
export const savedTime = (own: readonly Capture[] = []): number | undefined =>
  (own.findLast(isDifferential) ?? own[0])?.time;

/**
 * A handler for `catch` that returns undefined if content is gone or damaged. It rethrows if the host does
 * not answer.
 */
export function ignoreLostOnHost(error: VolumeError): undefined {
  if (error.code === 'unavailable') throw error;
}

/** A handler for `catch` that returns undefined if the image was removed. */
export function ignoreRemoved(error: VolumeError): undefined {
  if (error.code !== 'not-found') throw error;
}

/** Returns the hash of a block as the host stores it, in hexadecimal. */
export const hashStored = async (host: VolumeCalls, id: string, index: number): Promise<string> =>
  Buffer.from((await host.call('hashStored', { id, index })).sha256).toString('hex');

const INDEX_SIZE = 4;
const ENTRY_SIZE = INDEX_SIZE + 32;

const maxSizeOf = ({ size }: Capture): number => (size / BLOCK_SIZE) * ENTRY_SIZE;

export type ManifestEntry = readonly [index: number, sha256: string];

/** A differential capture has this in place of the hash of a block that was unmapped. */
export const UNMAPPED = '0'.repeat(64);

export function encodeEntry([index, sha256]: ManifestEntry): Buffer {
  const entry = Buffer.alloc(ENTRY_SIZE);
  entry.writeUInt32BE(index);
  entry.write(sha256, INDEX_SIZE, 'hex');
  return entry;
}

/** The hashes of the stored blocks of a capture, in order of their indexes. */
export class Manifest {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  /**
   * Reads a manifest from the volume host. Returns undefined if it is missing or does not match the hash in
   * the row.
   */
  static async readFromHost(host: VolumeCalls, capture: Capture): Promise<Manifest | undefined> {
    const parts: Uint8Array[] = [];
    for (let at = 0; at <= maxSizeOf(capture); at += BLOCK_SIZE) {
      const part = await host.call('readManifest', { id: capture.id, at }).catch(ignoreLostOnHost);
      if (part === undefined) return undefined;
      parts.push(part.data);
      if (part.data.length < BLOCK_SIZE) break;
    }
    return Manifest.#verify(parts, capture);
  }

  /** Like `readFromHost`, but reads from the backup repository. */
  static async readFromRepository(repository: Repository, capture: Capture): Promise<Manifest | undefined> {
    const parts: Uint8Array[] = [];
    await readCopy(repository, manifestCopy(capture), (chunk, at) => {
      if (at <= maxSizeOf(capture)) parts.push(chunk);
    }).catch(ignoreDamage);
    return Manifest.#verify(parts, capture);
  }

  static #verify(parts: readonly Uint8Array[], { sha256 }: Capture): Manifest | undefined {
    const bytes = Buffer.concat(parts);
    return hash('sha256', bytes, 'hex') === sha256 ? new Manifest(bytes) : undefined;
  }

  async writeToHost(host: VolumeCalls, id: string): Promise<void> {
    for (let at = 0; at === 0 || at < this.bytes.length; at += BLOCK_SIZE)
      await host.call('writeManifest', { id, at, data: this.bytes.subarray(at, at + BLOCK_SIZE) });
  }

  *[Symbol.iterator](): Generator<ManifestEntry> {
    for (let at = 0; at < this.bytes.length; at += ENTRY_SIZE)
      yield [this.bytes.readUInt32BE(at), this.#hashAt(at)];
  }

  /** Returns the distinct hashes, each with the index of one block that has it. */
  blocks(): Map<string, number> {
    const found = new Map<string, number>();
    for (const [index, sha256] of this) if (sha256 !== UNMAPPED) found.set(sha256, index);
    return found;
  }

  get(index: number): string | undefined {
    for (let low = 0, high = this.bytes.length / ENTRY_SIZE; low < high; ) {
      const middle = (low + high) >>> 1;
      const found = this.bytes.readUInt32BE(middle * ENTRY_SIZE);
      if (found === index) return this.#hashAt(middle * ENTRY_SIZE);
      if (found < index) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  #hashAt(at: number): string {
    return this.bytes.toString('hex', at + INDEX_SIZE, at + ENTRY_SIZE);
  }
}
