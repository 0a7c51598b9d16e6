/** Appends to both files of the current segment in parallel. */
import type { Hash } from 'node:crypto';
import { syncFolder } from '../../files/durable-file.ts';
import type { EncodedEvent } from '../contract.ts';
import { type AccountIndex, AccountIndexBuilder } from './account-index.ts';
import { setWriteNumber } from './frames.ts';
import { PreallocatedFile } from './preallocated-file.ts';
import {
  chainStart,
  encodeSegmentHeader,
  HEADER_SIZE,
  type SegmentHeader,
  segmentPath,
} from './segment-file.ts';
import { isOffsetDue, type SegmentInfo } from './segment-index.ts';
import type { SeekOffset, Sizes } from './segment-reader.ts';
import type { ScannedSegment } from './segment-scan.ts';

const KINDS = ['log', 'bodies'] as const;

export interface Chunk {
  readonly log: Buffer;
  readonly bodies: Buffer;
  readonly leaves: Buffer;
  readonly events: readonly EncodedEvent[];
}

interface State {
  count: number;
  log: number;
  bodies: number;
  readonly chain: Hash;
  readonly marks: SeekOffset[];
  readonly byAccount: AccountIndexBuilder;
}

/** Tracks the durable end of a segment. Appends MUST NOT overlap, and `rollBack` MUST follow a failed one. */
export class SegmentWriter {
  readonly folder: string;
  readonly header: SegmentHeader;
  readonly #state: State;
  #files: { readonly log: PreallocatedFile; readonly bodies: PreallocatedFile } | undefined;

  private constructor(folder: string, header: SegmentHeader, state: State) {
    this.folder = folder;
    this.header = header;
    this.#state = state;
  }

  /** Creates a segment. Files of an earlier attempt that failed have no record, and are replaced. */
  static async create(folder: string, header: SegmentHeader): Promise<SegmentWriter> {
    const sizes = { log: HEADER_SIZE, bodies: HEADER_SIZE };
    const state = {
      count: 0,
      ...sizes,
      chain: chainStart(header),
      marks: [],
      byAccount: new AccountIndexBuilder(),
    };
    const writer = new SegmentWriter(folder, header, state);
    const files = await writer.#open(true);
    try {
      await allDone(KINDS.map((kind) => files[kind].write(encodeSegmentHeader(kind, header), 0)));
      await syncFolder(folder);
      return writer;
    } catch (error) {
      await writer.close();
      throw error;
    }
  }

  static async resume(folder: string, scanned: ScannedSegment): Promise<SegmentWriter> {
    const { header, count, end, chain, marks, byAccount } = scanned;
    const writer = new SegmentWriter(folder, header, { count, ...end, chain, marks: [...marks], byAccount });
    await writer.#open();
    return writer;
  }

  get first(): number {
    return this.header.first;
  }
  get count(): number {
    return this.#state.count;
  }
  /** The sizes that are durable. */
  get sizes(): Sizes {
    return this.#state;
  }
  get marks(): readonly SeekOffset[] {
    return this.#state.marks;
  }
  get byAccount(): AccountIndex {
    return this.#state.byAccount;
  }

  /** Resolves when the chunk is durable in both files. */
  async append(chunk: Chunk): Promise<void> {
    const files = this.#files ?? (await this.#open());
    const state = this.#state;
    for (const kind of KINDS) setWriteNumber(chunk[kind], state.count);
    await allDone(KINDS.map((kind) => files[kind].write(chunk[kind], state[kind])));
    const start = { index: this.first + state.count, log: state.log, bodies: state.bodies };
    if (isOffsetDue(state.marks, start.index)) state.marks.push(start);
    state.byAccount.addWrite(chunk.events, start);
    state.count += chunk.events.length;
    state.log += chunk.log.length;
    state.bodies += chunk.bodies.length;
    state.chain.update(chunk.leaves);
    for (const kind of KINDS) files[kind].preallocate(state[kind]);
  }

  /**
   * Recovers from a failed write: reopens the files and truncates them to the last durable record. What the failed
   * write left in the page cache cannot be trusted.
   */
  async rollBack(): Promise<void> {
    await this.close();
    const files = await this.#open();
    for (const kind of KINDS) await files[kind].truncate(this.#state[kind]);
  }

  info(lastTime: number): SegmentInfo {
    const { count, log, bodies, chain, marks } = this.#state;
    return { first: this.first, count, log, bodies, chain: chain.copy().digest('hex'), lastTime, marks };
  }

  /** Truncates the preallocated space, and closes. */
  async finish(): Promise<void> {
    for (const kind of KINDS) await this.#files?.[kind].truncate(this.#state[kind]);
    await this.close();
  }

  async close(): Promise<void> {
    const files = this.#files;
    this.#files = undefined;
    if (files !== undefined) await Promise.all([files.log.close(), files.bodies.close()]);
  }

  async #open(isNew = false) {
    const log = await PreallocatedFile.open(segmentPath(this.folder, this.first, 'log'), isNew);
    try {
      const bodies = await PreallocatedFile.open(segmentPath(this.folder, this.first, 'bodies'), isNew);
      this.#files = { log, bodies };
      return this.#files;
    } catch (error) {
      await log.close();
      throw error;
    }
  }
}

/** Waits for all writes even if one fails, so that none still runs when the files are truncated. */
async function allDone(writes: readonly Promise<void>[]): Promise<void> {
  for (const result of await Promise.allSettled(writes)) {
    if (result.status === 'rejected') throw result.reason;
  }
}
