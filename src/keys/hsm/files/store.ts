/**
 * An HSM's encrypted store on disk. It consists of a log of records (log.ts) and a superblock
 * (superblock.ts), which records where the log ends and is written alternately to two slot files. A change is
 * durable once both the record and the superblock are written.
 *
 * The store holds the HSM's users and keys, encrypted under the *storage key*. A *rewrite* appends a complete
 * copy of the records (a new *chain*) under a new storage key, and then erases the old chain.
 */
import type { KeyObject } from 'node:crypto';
import { AES_KEY_SIZE, newAesKey } from '../aes-key.ts';
import { CHANGE_SPACE, HsmError } from '../protocol/errors.ts';
import { StoreFile } from './file.ts';
import { Log, type LogRecord, type RecordRef } from './log.ts';
import { isAuthentic, SUPERBLOCK_VERSION, type Superblock, SuperblockSlot } from './superblock.ts';

export interface StoreFiles {
  readonly log: number;
  readonly slotA: number;
  readonly slotB: number;
}
/** The number and hash of the last entry of the HSM's audit log. */
export interface AuditHead {
  readonly sequence: number;
  readonly hash: string;
}
export type StoreMetadata = Omit<Superblock, 'mac' | 'version' | 'generation' | 'log' | 'audit'>;

/**
 * Reads and writes the files of one store. Until `open` or `rewrite` provides the storage key, only the
 * superblock can be read, and it is unauthenticated.
 */
export class HsmStore {
  /** The files of the log and the slots, which tamper-watch.ts monitors for changes by other programs. */
  readonly files: readonly [log: StoreFile, slotA: StoreFile, slotB: StoreFile];
  readonly #slots: readonly [SuperblockSlot, SuperblockSlot];
  readonly #audit: () => AuditHead;
  #block: Superblock | undefined;
  #storageKey: KeyObject | undefined;
  #log: Log | undefined;
  /** One slot of the superblock was damaged, and must be rewritten. */
  readonly damaged: boolean;
  /** A rewrite of the store was interrupted: the other slot still describes the old chain. */
  readonly #unfinished: boolean;
  #authentic = false;

  /**
   * `audit` returns the end of the audit log, which each write stores too. Throws FormatVersionError if
   * another version of Lockholm wrote the store, which would otherwise look like tampering.
   */
  constructor(files: StoreFiles, audit: () => AuditHead) {
    this.files = [new StoreFile(files.log), new StoreFile(files.slotA), new StoreFile(files.slotB)];
    this.#slots = slotsOf(this.files);
    for (const slot of this.#slots) slot.requireCurrentVersion();
    this.#audit = audit;
    const a = this.#slots[0].block;
    const b = this.#slots[1].block;
    this.#block = newer(a, b);
    this.damaged = this.#block !== undefined && (a === undefined || b === undefined);
    this.#unfinished = a !== undefined && b !== undefined && a.log.start !== b.log.start;
  }

  /** The superblock, which needs no storage key; undefined if the store is empty. */
  get facts(): Superblock | undefined {
    return this.#block;
  }

  /** Whether the superblock was authenticated with the storage key. */
  get authentic(): boolean {
    return this.#authentic;
  }

  /** The open log. Throws `state` if the store is not open. */
  get log(): Log {
    this.requireOpen();
    return this.#log as Log;
  }

  /**
   * Throws `full` unless there is space for a whole change. To find out, it writes after the end of the log.
   */
  requireSpace(): void {
    this.files[0].requireSpace(CHANGE_SPACE);
  }

  /** Throws `state` unless the store is open. */
  requireOpen(): void {
    if (this.#log === undefined) throw new HsmError('state', 'the store is not open');
  }

  /**
   * Authenticates the store and returns its records. `onRecord` gets each one's number and tag. Throws
   * `tampered`.
   */
  open(storageKey: KeyObject, onRecord: (records: number, tag: Buffer) => void): readonly LogRecord[] {
    const block = this.#block;
    if (block === undefined || !isAuthentic(block, storageKey))
      throw new HsmError('tampered', 'the superblock was altered');
    this.#authentic = true;
    const { log, records } = Log.read(this.files[0], storageKey, block.log, onRecord);
    log.truncate();
    this.#storageKey = storageKey;
    this.#log = log;
    this.#finish(block);
    return records;
  }

  /** Forgets the storage key. */
  close(): void {
    this.#storageKey = undefined;
    this.#log = undefined;
  }

  /** Verifies the files in small steps. Returns the name of the part that was altered, if any. */
  *verify(): Generator<undefined, 'the log' | 'the superblock' | undefined> {
    const { log } = this;
    if (this.files.some(({ isGone }) => isGone)) return 'the log';
    if (!this.#slots.every(({ isWhole }) => isWhole)) return 'the superblock';
    const isWhole = yield* log.verify();
    return isWhole || this.#log !== log ? undefined : 'the log';
  }

  /** Whether the files were replaced by an older copy that is authentic under the same storage key. */
  get isRolledBack(): boolean {
    const [a, b] = slotsOf(this.files);
    const block = a.block && b.block && newer(a.block, b.block);
    if (block === undefined || this.#storageKey === undefined || !isAuthentic(block, this.#storageKey))
      return false;
    if (block.generation >= (this.#block?.generation ?? 0)) return false;
    try {
      const { records } = Log.read(this.files[0], this.#storageKey, block.log, () => undefined);
      for (const { content } of records) content?.fill(0);
      return true;
    } catch (error) {
      if (error instanceof HsmError) return false;
      throw error;
    }
  }

  append(content: Uint8Array): RecordRef {
    const { log } = this;
    const { end } = log;
    const ref = log.append(content);
    try {
      if (this.#block !== undefined) this.#writeNext(this.#block);
    } catch (error) {
      // Undo the append, so that the next record overwrites this one.
      log.rollBack(end);
      throw error;
    }
    return ref;
  }

  /** Stores the end of the audit log without a record. */
  recordAuditEnd(): void {
    const block = this.#block;
    if (block === undefined || this.#log === undefined || block.audit.hash === this.#audit().hash) return;
    this.#writeNext(block);
  }

  /** Changes fields of the superblock that do not depend on the storage key. */
  update(facts: Partial<Omit<StoreMetadata, 'wraps'>>): void {
    if (this.#block !== undefined) this.#writeBoth({ ...this.#block, ...facts });
  }

  /**
   * Writes a new chain under a new storage key, which `wrapsOf` wraps, then overwrites the old chain. Returns
   * the positions of `contents` in their order.
   */
  rewrite(
    facts: Omit<StoreMetadata, 'wraps'>,
    wrapsOf: (storageKey: KeyObject) => StoreMetadata['wraps'],
    contents: readonly Uint8Array[],
  ): readonly RecordRef[] {
    const storageKey = newAesKey(AES_KEY_SIZE);
    const old = this.#log?.end;
    const log = Log.begin(this.files[0], storageKey, old?.end ?? 0, old?.records ?? 0);
    const refs = contents.map((content) => log.append(content));
    const before = { storageKey: this.#storageKey, log: this.#log };
    this.#storageKey = storageKey;
    this.#log = log;
    const generation = this.#block?.generation ?? 0;
    try {
      this.#writeNext({ ...facts, version: SUPERBLOCK_VERSION, generation, wraps: wrapsOf(storageKey) });
    } catch (error) {
      // The other slot still describes the old chain, so continue with its key, unless all keys were
      // forgotten meanwhile.
      if (this.#log === log) {
        this.#storageKey = before.storageKey;
        this.#log = before.log;
      }
      throw error;
    }
    this.#authentic = true;
    if (this.#block !== undefined) this.#writeNext(this.#block);
    if (old !== undefined) this.files[0].zero(old.start, old.end - old.start);
    return refs;
  }

  /** Erases the log and both slots, then writes a superblock that marks the HSM as zeroized, and why. */
  zeroize(isTampered: boolean): void {
    const { clusterId = '', hsmId = '' } = this.#block ?? {};
    this.close();
    for (const file of this.files) file.erase();
    const gone = { start: 0, end: 0, records: 0, tag: Buffer.alloc(16) };
    const rest = {
      lockedKey: Buffer.alloc(0),
      lockedCertificate: '',
      opensWith: Buffer.alloc(0),
      clusterCertificate: '',
      trustAnchor: '',
    };
    const tamperAnswer = Number(isTampered);
    const facts = { clusterId, hsmId, mode: 0, tamperAnswer, zeroized: true, wraps: [], ...rest };
    const block = { ...facts, version: SUPERBLOCK_VERSION, generation: 1, log: gone, audit: this.#audit() };
    for (const slot of this.#slots) this.#block = slot.write(block, undefined);
  }

  /** Completes an interrupted rewrite. If the disk is full, the next start does it. */
  #finish(block: Superblock): void {
    try {
      if (this.damaged || this.#unfinished) this.#writeBoth(block);
      // Erase the old chain of a rewritten store, which is under the old key.
      this.files[0].zeroBefore(block.log.start);
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
    }
  }

  #writeNext(facts: Omit<Superblock, 'mac' | 'log' | 'audit'>): void {
    const generation = facts.generation + 1;
    const block = { ...facts, generation, log: this.log.end, audit: this.#audit() };
    const [slotA, slotB] = this.#slots;
    this.#block = (generation % 2 === 0 ? slotA : slotB).write(block, this.#storageKey);
  }

  #writeBoth(facts: Omit<Superblock, 'mac' | 'log' | 'audit'>): void {
    this.#writeNext(facts);
    if (this.#block !== undefined) this.#writeNext(this.#block);
  }
}

const newer = (a: Superblock | undefined, b: Superblock | undefined): Superblock | undefined =>
  a === undefined || (b !== undefined && b.generation > a.generation) ? b : a;

const slotsOf = ([, a, b]: HsmStore['files']): readonly [SuperblockSlot, SuperblockSlot] => [
  new SuperblockSlot(a),
  new SuperblockSlot(b),
];
