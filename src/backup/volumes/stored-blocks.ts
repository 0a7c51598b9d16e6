/**
 * Compares the stored blocks of captures with their manifests, and repairs them from the backup.
 *
 * A capture shares each block with its volume until a client writes there, and with snapshots and their
 * volumes. A capture's block never changes, so writing the backup's copy over it repairs all of those, and
 * undoes no write.
 *
 * A write to a part of a shared block first copies the whole block, including any damage. Nothing has a hash
 * of that copy, so the capture's damaged block is the only evidence. It therefore stays unrepaired while
 * another disk has a copy of the damage, and a volume with such a copy gets no new capture, which would
 * replace the good one.
 */

import { hash } from 'node:crypto';
import { type Disk, listDisks } from '@lockholm/ebs';
import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { GoodCopies } from '../copies/contract.ts';
import {
  type Capture,
  hashStored,
  ignoreLostOnHost,
  ignoreRemoved,
  listCaptures,
  Manifest,
  type ManifestEntry,
  pathOfBlock,
  pathOfManifest,
  UNMAPPED,
} from './capture.ts';
import { IntactRows } from './intact-rows.ts';
import type { VolumeCheck } from './volume-check.ts';

/** A block of a volume or snapshot. */
export interface BlockRef {
  readonly disk: string;
  readonly index: number;
}

/** A block that differs from its manifest. */
export interface BlockDamage {
  readonly name: string;
  /** Returns true if the block was repaired, and otherwise why it cannot be. */
  repair(): Promise<true | string>;
}

/** The scrub's part: its access to the repository, and its queue of blocks to examine. */
export interface BlockScrub {
  readonly copies: Pick<GoodCopies, 'readFile'> | undefined;
  report(block: BlockRef): void;
}

interface BlocksParts {
  readonly rows: Rows;
  readonly host: VolumeCalls;
  readonly check: VolumeCheck;
}

/** The bytes of a damaged block, and the intact ones if they are known. */
interface BlockVersions {
  readonly damaged: Buffer;
  readonly good: Buffer | undefined;
}

/** XTS encrypts units of this many bytes independently, so a write leaves the other units as they were. */
const UNIT = 16;

/** Whether `block` has a damaged unit. Without the good bytes, any unit may be a damaged one. */
function hasCopyOfDamage(block: Uint8Array, { damaged, good }: BlockVersions): boolean {
  const isSame = (other: Uint8Array, at: number) =>
    damaged.compare(other, at, at + UNIT, at, at + UNIT) === 0;
  for (let at = 0; at < BLOCK_SIZE; at += UNIT)
    if (isSame(block, at) && !(good && isSame(good, at))) return true;
  return false;
}

const differsInOneByte = ({ damaged, good }: BlockVersions): boolean =>
  good !== undefined && damaged.filter((byte, at) => byte !== good[at]).length === 1;

/** Finds and repairs damaged blocks. Its methods reject if the host or the repository does not answer. */
export class StoredBlocks {
  /** The scrub sets this before the backup starts. */
  scrub: BlockScrub = { copies: undefined, report: () => undefined };
  readonly #parts: BlocksParts;

  constructor(parts: BlocksParts) {
    this.#parts = parts;
  }

  /** Reads a manifest from the host, or else from the repository. Returns undefined if both have lost it. */
  async findManifest(capture: Capture): Promise<Manifest | undefined> {
    const onHost = await Manifest.readFromHost(this.#parts.host, capture);
    const copy = onHost ? undefined : await this.#readCopy(pathOfManifest(capture), capture.sha256);
    return onHost ?? (copy && new Manifest(copy));
  }

  /** Returns the repository's copy of a block. Any capture of the pool may have put it there. */
  async findCopy(capture: Capture, sha256: string): Promise<Buffer | undefined> {
    const paths = (await this.#listPool(capture.pool)).map((each) => pathOfBlock(each, sha256));
    for (const path of new Set(paths)) {
      const block = await this.#readCopy(path, sha256);
      if (block !== undefined) return block;
    }
    return undefined;
  }

  /** Returns whether `image`, which descends from `capture`, has a copy of the damage in that block. */
  async hasInherited(image: string, capture: Capture, entry: ManifestEntry): Promise<boolean> {
    return hasCopyOfDamage(await this.#read(image, entry[0]), await this.#readVersions(capture, entry));
  }

  /** Reads a block again in each capture of its disk. Returns undefined if it is intact, or gone. */
  async examine({ disk, index }: BlockRef): Promise<BlockDamage | undefined> {
    const { rows, host, check } = this.#parts;
    await check.checked();
    const repairs: (() => Promise<true | string>)[] = [];
    for (const capture of await listCaptures(new IntactRows(rows))) {
      const sha256 = capture.disk === disk ? (await this.findManifest(capture))?.get(index) : undefined;
      if (sha256 === undefined || sha256 === UNMAPPED) continue;
      const isLost = await check.hasLossIn(capture.pool);
      const found = await hashStored(host, capture.id, index).catch(
        isLost ? ignoreLostOnHost : ignoreRemoved,
      );
      if (found === undefined || found === sha256) continue;
      // An older copy of the pool's files must stay a loss, because a repair cannot bring back the writes
      // since the last capture. One changed byte is damage, though, which only looks like that loss.
      if (isLost && !differsInOneByte(await this.#readVersions(capture, [index, sha256]))) continue;
      repairs.push(() => this.#repair(capture, [index, sha256]));
    }
    if (repairs.length === 0) return undefined;
    return {
      name: `bytes ${index * BLOCK_SIZE} to ${(index + 1) * BLOCK_SIZE - 1} of ${disk}`,
      repair: async () =>
        (await Array.fromAsync(repairs, (run) => run())).find((each) => each !== true) ?? true,
    };
  }

  async #repair(capture: Capture, entry: ManifestEntry): Promise<true | string> {
    const { host, check } = this.#parts;
    const [index] = entry;
    const versions = await this.#readVersions(capture, entry);
    const { damaged, good } = versions;
    if (good === undefined) return 'the backup has no copy of them';
    if (damaged.equals(good)) return true;
    // Two captures can have hashed a shared block before and after the damage. Repairs would then alternate.
    const found = hash('sha256', damaged, 'hex');
    for (const other of await this.#listPool(capture.pool))
      if ((await this.findManifest(other))?.get(index) === found)
        return `the backup of ${other.disk} has the same bytes as the server, and may be damaged too`;
    const { sharers, heirs } = await this.#findRelatives(capture, index, versions);
    if (heirs.length > 0)
      return `a later write to this block has copied the damage in ${heirs.join(', ')}, and a repair would undo that write`;
    await host.call('repairStored', { id: capture.id, index, data: good, sharers });
    if (await check.hasLossIn(capture.pool)) await check.checkAll();
    return true;
  }

  /** Returns the ids of the disks that share a capture's block, and of those with a copy of its damage. */
  async #findRelatives(capture: Capture, index: number, versions: BlockVersions) {
    const [sharers, heirs]: [string[], string[]] = [[], []];
    const mayDescend = ({ pool, hasContent, kind, created }: Disk): boolean =>
      pool === capture.pool && hasContent && (kind === 'volume' || created > capture.time);
    const own = await this.#versionOf(capture.id, index);
    for (const { id } of (await listDisks(new IntactRows(this.#parts.rows))).filter(mayDescend)) {
      const version = await this.#versionOf(id, index).catch(ignoreLostOnHost);
      if (version === undefined) continue;
      if (version === own) sharers.push(id);
      else if (hasCopyOfDamage(await this.#read(id, index), versions)) heirs.push(id);
    }
    return { sharers, heirs };
  }

  async #readVersions(capture: Capture, [index, sha256]: ManifestEntry): Promise<BlockVersions> {
    return { damaged: await this.#read(capture.id, index), good: await this.findCopy(capture, sha256) };
  }

  /** Returns undefined if the block is not mapped. */
  async #versionOf(id: string, index: number): Promise<number | undefined> {
    const [first] = (await this.#parts.host.call('listBlocks', { id, from: index, limit: 1 })).blocks;
    return first?.index === index ? first.version : undefined;
  }

  async #read(id: string, index: number): Promise<Buffer> {
    return Buffer.from((await this.#parts.host.call('readStored', { id, index })).data);
  }

  async #readCopy(path: string, sha256: string): Promise<Buffer | undefined> {
    const parts: Buffer[] = [];
    const ref = { path, range: 'whole', isList: false, sha256 } as const;
    const isIntact = await this.scrub.copies?.readFile(ref, (chunk) => parts.push(Buffer.from(chunk)));
    return isIntact ? Buffer.concat(parts) : undefined;
  }

  async #listPool(pool: string): Promise<readonly Capture[]> {
    return (await listCaptures(new IntactRows(this.#parts.rows))).filter((each) => each.pool === pool);
  }
}
