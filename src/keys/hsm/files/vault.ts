/**
 * Holds the objects of an HSM's store (its encrypted files) in memory: keys, users, the list of the cluster's
 * HSMs (its *members*), and so on. Each change is appended to the store's log before it is applied, and a
 * start replays that log.
 *
 * Two members can change the same object concurrently, and must still end with the same value. So each change
 * has a logical clock, which decides conflicts (conflicts.ts). It also has the id of the HSM that made it,
 * and a sequence number, from which a member can work out which changes another lacks. For each member, the
 * sequence number of its last change that is stored here is its *replication position*.
 *
 * A log that only grew would keep deleted keys for ever, so their records are overwritten in place.
 * Sending changes to other members, and reporting them to the host, is left to the caller
 * (UnlockedHsm.commit).
 */

import { createHash } from 'node:crypto';
import { type FieldType, list, Reader, struct, Writer } from '@lockholm/base/wire/codec';
import { HsmError } from '../protocol/errors.ts';
import { change } from '../protocol/peer-messages.ts';
import { quorumStatusOf } from './administrators.ts';
import { nextClock, type Priority, removalPriority, wins } from './conflicts.ts';
import type { LogRecord, RecordRef } from './log.ts';
import {
  decodeValue,
  encodeValue,
  FIRST_LOCAL_KIND,
  type KindName,
  kindOf,
  kinds,
  type ValueOf,
} from './objects.ts';
import type { HsmStore, StoreMetadata } from './store.ts';

const changeForm = struct(change);
const changesForm = list(changeForm);
export type Change = FieldType<typeof changeForm>;

/** The last change of one object. */
interface StoredObject {
  readonly kind: KindName;
  readonly meta: Omit<Change, 'content'>;
  /** Undefined if the object was removed. */
  readonly value: unknown;
  /** The vault's revision at this change; 0 if the change was replayed or drafted. */
  readonly revision: number;
  ref: RecordRef | undefined;
}

const NOTHING = Buffer.alloc(0);

/**
 * Holds the objects by kind and id. Except for drafts (see `draft`), a change is written to the log before it
 * is applied.
 */
export class Vault {
  readonly hsmId: string;
  readonly store: HsmStore;
  readonly #objects = new Map<KindName, Map<string, StoredObject>>();
  readonly #sequences = new Map<string, number>();
  /** Records of deleted keys and replaced PINs, which are still to be overwritten. */
  readonly #toErase: RecordRef[] = [];
  /**
   * Whether the replication positions must be saved before erasing, because a record in `#toErase` may be the
   * only evidence of a position.
   */
  #mustSaveSequences = false;
  /** The greatest clock of any change. */
  #clock = 0;
  #revision = 0;
  /** Called after each change of an object. */
  changed: (kind: KindName, id: string) => void = () => undefined;

  constructor(hsmId: string, store: HsmStore) {
    this.hsmId = hsmId;
    this.store = store;
    for (const kind of Object.keys(kinds) as KindName[]) this.#objects.set(kind, new Map());
  }

  /** Applies the records of the log. Throws `tampered`. */
  replay(records: readonly LogRecord[]): void {
    const overwritten: number[] = [];
    for (const { ref, content } of records) {
      if (content === undefined) overwritten.push(ref.offset);
      else this.#apply(decodeChange(content), ref);
      content?.fill(0);
    }
    if (!overwritten.every((offset) => this.get('erased', String(offset)) !== undefined))
      throw new HsmError('tampered', 'records of the log were overwritten');
    this.#loadSequences();
    this.#erase();
  }

  get<K extends KindName>(kind: K, id: string): ValueOf<K> | undefined {
    return this.#objectsOf(kind).get(id)?.value as ValueOf<K> | undefined;
  }

  /** All objects of a kind that are not removed. */
  *entries<K extends KindName>(kind: K): Generator<readonly [string, ValueOf<K>]> {
    for (const [id, { value }] of this.#objectsOf(kind))
      if (value !== undefined) yield [id, value as ValueOf<K>];
  }

  count(kind: KindName): number {
    let count = 0;
    for (const { value } of this.#objectsOf(kind).values()) if (value !== undefined) count += 1;
    return count;
  }

  /** The ids of the removed objects of a kind. A backup does not have them. */
  removed(kind: KindName): readonly string[] {
    return [...this.#objectsOf(kind)].flatMap(([id, { value }]) => (value === undefined ? id : []));
  }

  /**
   * Returns the replication position of the HSM `origin`: the sequence number of its last change stored here.
   */
  sequence(origin: string): number {
    return this.#sequences.get(origin) ?? 0;
  }

  get sequences(): readonly { readonly origin: string; readonly sequence: number }[] {
    return [...this.#sequences].map(([origin, sequence]) => ({ origin, sequence }));
  }

  /** Counts the changes that were stored since the vault was opened, whichever member made them. */
  get revision(): number {
    return this.#revision;
  }

  /** The number of deleted keys whose records are not overwritten yet, because the disk is full. */
  get unerased(): number {
    return this.#toErase.length;
  }

  put<K extends KindName>(kind: K, id: string, value: ValueOf<K>, priority: Priority = 'ordinary'): void {
    this.#append(this.#changeOf(kind, id, encodeValue(kind, value), priority));
  }

  remove(kind: KindName, id: string): void {
    this.#append(this.#changeOf(kind, id, undefined, removalPriority(kind)));
  }

  /** Applies a change of another member. Throws `refused`, `full`. */
  receive(received: Change): void {
    const kind = kindOf(received.kind);
    if (kind === undefined || received.kind >= FIRST_LOCAL_KIND)
      throw new HsmError('refused', 'a change has an unknown kind');
    const isNewer = wins(received, this.#objectsOf(kind).get(received.id)?.meta);
    // Skip a change only if it is both superseded and covered by the position. The position alone does not
    // prove that the change is stored, because an interrupted transfer can skip a change (see `digest`).
    if (!isNewer && received.sequence <= this.sequence(received.origin)) return;
    // Store a superseded change without its content, which may be a key that has since been deleted.
    this.#append(isNewer ? received : { ...received, clock: 0, removed: true, content: NOTHING });
  }

  /** The changes that another member does not have, in the order in which they were made. */
  changesMissingFrom(held: ReadonlyMap<string, number>): readonly Change[] {
    return this.#changes(({ meta }) => meta.sequence > (held.get(meta.origin) ?? 0));
  }

  /** The changes that were stored after a `revision`, unless a newer change replaced them. */
  changesSince(revision: number): readonly Change[] {
    return revision === this.#revision ? [] : this.#changes((stored) => stored.revision > revision);
  }

  /**
   * Returns a SHA-256 hash that is equal on two members if they have the same last change of every object.
   *
   * Equal positions do not prove that. A sender leaves out a change that a newer one has replaced. If the
   * transfer is interrupted before the newer one is stored, the receiver's position can have passed a change
   * of which it has neither version.
   */
  digest(): Buffer {
    const lines = this.#replicated().map(({ meta }) =>
      JSON.stringify([meta.kind, meta.id, meta.origin, meta.sequence]),
    );
    return createHash('sha256').update(lines.sort().join('\n')).digest();
  }

  /**
   * Advances the replication positions to a peer's, skipping changes that were superseded and so never sent.
   */
  advanceSequences(held: readonly { readonly origin: string; readonly sequence: number }[]): void {
    const news = held.filter(({ origin, sequence }) => sequence > this.sequence(origin));
    if (news.length === 0) return;
    for (const { origin, sequence } of news) this.#advanceSequence(origin, sequence);
    try {
      this.put('sequences', 'held', { clock: this.#clock, held: this.sequences });
    } catch (error) {
      // If the disk is full, the next start asks the members again.
      if (!(error instanceof HsmError && error.code === 'full')) throw error;
    }
  }

  #replicated(): readonly StoredObject[] {
    return [...this.#objects].flatMap(([kind, map]) =>
      kinds[kind].number < FIRST_LOCAL_KIND ? [...map.values()] : [],
    );
  }

  #changes(wanted: (stored: StoredObject) => boolean): readonly Change[] {
    const out: Change[] = [];
    for (const map of this.#objects.values()) {
      for (const stored of map.values()) {
        const { kind, meta, value } = stored;
        if (meta.kind >= FIRST_LOCAL_KIND || !wanted(stored)) continue;
        out.push({ ...meta, content: value === undefined ? NOTHING : encodeValue(kind, value as never) });
      }
    }
    return out.sort((a, b) => a.sequence - b.sequence);
  }

  /**
   * Changes an object in memory only, to be stored by the next `rewrite`. Used when creating a store or
   * replacing its storage key.
   */
  draft<K extends KindName>(kind: K, id: string, value: ValueOf<K>): void {
    this.#apply(this.#changeOf(kind, id, encodeValue(kind, value)), undefined);
  }
  draftRemoval(kind: 'user' | 'member', id: string): void {
    this.#apply(this.#changeOf(kind, id, undefined), undefined);
  }
  draftReceived(received: Change): void {
    this.#apply(received, undefined);
  }

  /** Stores all objects under a new storage key (`HsmStore.rewrite`). */
  rewrite(facts: Omit<StoreMetadata, 'wraps'>, wrapsOf: Parameters<HsmStore['rewrite']>[1]): void {
    this.#objectsOf('erased').clear();
    this.draft('sequences', 'held', { clock: this.#clock, held: this.sequences });
    this.#toErase.length = 0;
    const all = [...this.#objects.values()].flatMap((map) => [...map.values()]);
    const contents = all.map(({ kind, meta, value }) =>
      encodeChange({ ...meta, content: value === undefined ? NOTHING : encodeValue(kind, value as never) }),
    );
    const refs = this.store.rewrite({ ...facts, quorum: quorumStatusOf(this) }, wrapsOf, contents);
    for (const [index, held] of all.entries()) held.ref = refs[index];
    for (const content of contents) content.fill(0);
  }

  /** Returns a new change of this HSM. Without `content`, it is a removal. */
  #changeOf(
    kind: KindName,
    id: string,
    content: Buffer | undefined,
    priority: Priority = 'ordinary',
  ): Change {
    const origin = kinds[kind].number >= FIRST_LOCAL_KIND ? '' : this.hsmId;
    return {
      kind: kinds[kind].number,
      id,
      origin,
      sequence: origin === '' ? 0 : this.sequence(origin) + 1,
      clock: nextClock(priority, this.#objectsOf(kind).get(id)?.meta.clock ?? 0, this.#clock),
      removed: content === undefined,
      content: content ?? NOTHING,
    };
  }

  #append(made: Change): void {
    this.#write(made);
    this.#erase();
  }

  #write(made: Change): void {
    // Read the value first: a record that cannot be read would look like tampering at the next start.
    const value = readValue(made);
    const encoded = encodeChange(made);
    const ref = this.store.append(encoded);
    encoded.fill(0);
    this.#revision += 1;
    if (this.#observe(made)) this.#setObject(made, value, ref, this.#revision);
  }

  /**
   * Erases the records of deleted keys. Each erasure is logged before the record is overwritten, and after an
   * interruption the next start repeats both steps. If the disk is full, the deletion is still valid, and a
   * later change or the next start erases the key.
   */
  #erase(): void {
    try {
      if (this.#mustSaveSequences) {
        const held = encodeValue('sequences', { clock: this.#clock, held: this.sequences });
        this.#write(this.#changeOf('sequences', 'held', held));
        this.#mustSaveSequences = false;
      }
      for (let ref = this.#toErase[0]; ref !== undefined; ref = this.#toErase[0]) {
        const erased = encodeValue('erased', {});
        this.#write(this.#changeOf('erased', String(ref.offset), erased));
        this.store.log.overwrite(ref);
        this.#toErase.shift();
      }
    } catch {
      // The getter `unerased` reports the records that are left.
    }
  }

  /**
   * Loads the stored replication positions. The records alone do not give them: superseded changes are
   * missing.
   */
  #loadSequences(): void {
    const { clock = 0, held = [] } = this.get('sequences', 'held') ?? {};
    this.#clock = Math.max(this.#clock, clock);
    for (const { origin, sequence } of held) this.#advanceSequence(origin, sequence);
  }

  #advanceSequence(origin: string, sequence: number): void {
    if (origin !== '') this.#sequences.set(origin, Math.max(sequence, this.sequence(origin)));
  }

  #apply(made: Change, ref: RecordRef | undefined): void {
    if (this.#observe(made)) this.#setObject(made, readValue(made), ref, 0);
  }

  /**
   * Advances the clock and the origin's position. Returns whether the change supersedes the object's last
   * one.
   */
  #observe(meta: StoredObject['meta']): boolean {
    this.#advanceSequence(meta.origin, meta.sequence);
    this.#clock = Math.max(this.#clock, meta.clock);
    return wins(meta, this.#objectsOf(knownKind(meta.kind)).get(meta.id)?.meta);
  }

  #setObject(
    { content: _, ...meta }: Change,
    value: unknown,
    ref: RecordRef | undefined,
    revision: number,
  ): void {
    const kind = knownKind(meta.kind);
    const map = this.#objectsOf(kind);
    const before = map.get(meta.id);
    map.set(meta.id, { kind, meta, value, revision, ref });
    if ((kind === 'key' || kind === 'device') && before?.ref !== undefined && before.value !== undefined) {
      this.#toErase.push(before.ref);
      this.#mustSaveSequences ||= before.meta.origin !== meta.origin;
    }
    this.changed(kind, meta.id);
  }

  #objectsOf(kind: KindName): Map<string, StoredObject> {
    return this.#objects.get(kind) as Map<string, StoredObject>;
  }
}

function knownKind(number: number): KindName {
  const kind = kindOf(number);
  if (kind === undefined) throw new HsmError('tampered', 'a record has an unknown kind');
  return kind;
}

/** Decodes the value of a change; undefined for a removal. Throws `refused` if it is malformed. */
function readValue({ kind, removed, content }: Change): unknown {
  if (removed) return undefined;
  try {
    return decodeValue(knownKind(kind), content);
  } catch {
    throw new HsmError('refused', 'a change that cannot be read');
  }
}

/** Returns the plaintext of a log record. It may contain key material, so the caller erases it. */
function encodeChange(made: Change): Buffer {
  const writer = new Writer();
  changeForm.write(writer, made);
  return writer.take();
}

function decodeChange(content: Buffer): Change {
  const reader = new Reader(content);
  const made = changeForm.read(reader);
  reader.end();
  return { ...made, content: Buffer.from(made.content) };
}

/** Encodes the changes of a backup. */
export function encodeChanges(made: readonly Change[]): Buffer {
  const writer = new Writer();
  changesForm.write(writer, made);
  return writer.take();
}
/** Parses the result of `encodeChanges`. Throws FrameError if it is malformed. */
export function decodeChanges(content: Buffer): readonly Change[] {
  const reader = new Reader(content);
  const made = changesForm.read(reader);
  reader.end();
  return made;
}
