/**
 * Counts the outputs of each key from the journal: ciphertexts, and plaintexts and plaintext data keys by principal.
 * Each row records the journal index that it covers, so an entry that is read twice is counted once.
 */
import { type KmsArn, PARTITION, parseKmsArn } from '../../../core/ids.ts';
import type { JsonObject } from '../../../core/json.ts';
import type { EventFacts, JournalEntry } from '../contract.ts';
import { type EntryFacts, parseBody } from '../entry.ts';
import type { Inventory } from './inventory.ts';
import type { ViewRowChange, ViewRows } from './view-rows.ts';

export interface KeyOutputs {
  /** Ciphertexts and wrapped data keys. */
  readonly ciphertexts: number;
  readonly dataKeys: ReadonlyMap<string, number>;
  readonly plaintexts: ReadonlyMap<string, number>;
}

interface Sums {
  /** All entries before this one are counted. */
  index: number;
  ciphertexts: number;
  readonly dataKeys: Map<string, number>;
  readonly plaintexts: Map<string, number>;
}

/** The outputs of a successful call, by operation. They are attributed to the last key that the call used. */
const kinds: Readonly<
  Record<string, { readonly ciphertext: boolean; readonly clear?: 'dataKeys' | 'plaintexts' }>
> = {
  Encrypt: { ciphertext: true },
  ReEncrypt: { ciphertext: true },
  GenerateDataKey: { ciphertext: true, clear: 'dataKeys' },
  GenerateDataKeyWithoutPlaintext: { ciphertext: true },
  GenerateDataKeyPair: { ciphertext: true, clear: 'dataKeys' },
  GenerateDataKeyPairWithoutPlaintext: { ciphertext: true },
  Encapsulate: { ciphertext: true, clear: 'dataKeys' },
  Decrypt: { ciphertext: false, clear: 'plaintexts' },
  Decapsulate: { ciphertext: false, clear: 'plaintexts' },
  DeriveSharedSecret: { ciphertext: false, clear: 'plaintexts' },
};

const noSums = (index = 0): Sums => ({ index, ciphertexts: 0, dataKeys: new Map(), plaintexts: new Map() });

/** Accumulates counts in memory, and adds them to this node's rows at each flush. */
export class KeyOutputsView {
  /** Pending sums by key, oldest first. All but the last are from failed flushes, which may still have committed. */
  #recent = new Map<string, Sums[]>();
  /** The sums of the flush in progress. */
  #flushing: ReadonlyMap<string, readonly Sums[]> = new Map();
  /** For each key, the first journal entry that its row does not include yet. */
  #counted = new Map<string, number>();
  readonly #node: string;
  readonly #inventory: Inventory;
  readonly #isReader: boolean;

  /** A reader never flushes. The leader's row may come to cover any of its entries, so it keeps them apart. */
  constructor(node: string, inventory: Inventory, isReader = false) {
    this.#inventory = inventory;
    this.#node = node;
    this.#isReader = isReader;
  }

  get size(): number {
    return this.#recent.size;
  }

  /** MUST be called before entries are applied that the rows may have counted already. */
  async load(rows: ViewRows): Promise<void> {
    for await (const { id, value } of rows.scan(PREFIX)) {
      const [, account, region, key, node] = id.split('/');
      if (node === this.#node)
        this.#counted.set(`arn:${PARTITION}:kms:${region}:${account}:key/${key}`, parsed(value ?? {}).index);
    }
  }
  /** Declares that all further entries are new. */
  loaded(): void {
    this.#counted = new Map();
  }

  apply(entry: JournalEntry, facts: EntryFacts & { readonly caller?: EventFacts['caller'] }): void {
    const kind = Object.hasOwn(kinds, facts.name) ? kinds[facts.name] : undefined;
    const key = facts.uses.at(-1)?.keyArn;
    if (kind === undefined || key === undefined || facts.errorCode !== undefined) return;
    // A flush that was killed may have counted the entry without listing the row, which the next one then does.
    const sums = this.#open(key);
    if (entry.index < (this.#counted.get(key) ?? 0)) return;
    sums.index = entry.index + 1;
    if (kind.ciphertext) sums.ciphertexts += 1;
    if (kind.clear !== undefined) add(sums[kind.clear], principalOf(entry, facts), 1);
  }

  /** Returns the counts of all nodes, from rows and memory. Rejects with RowError if a row is forged, older or missing. */
  async get(rows: ViewRows, keyArn: string): Promise<KeyOutputs> {
    const arn = parseKmsArn(keyArn);
    const total = noSums();
    if (arn === undefined) return total;
    // Read memory before the rows, so that counts that are written in the meantime are in one of the two.
    const parts = [...(this.#flushing.get(keyArn) ?? []), ...(this.#recent.get(keyArn) ?? [])];
    let written = 0;
    for (const [id, value] of await this.#inventory.readAll(rows, rowPrefix(arn))) {
      const sums = parsed(value);
      if (id === rowPrefix(arn) + this.#node) written = sums.index;
      addAll(total, sums);
    }
    for (const part of parts) if (part.index > written) addAll(total, part);
    return total;
  }

  /** Returns the rows to write. The caller MUST then call `commitFlush`, or `abortFlush` if the write failed. */
  async beginFlush(rows: ViewRows): Promise<readonly ViewRowChange[]> {
    this.#flushing = this.#recent;
    this.#recent = new Map();
    const changes: ViewRowChange[] = [];
    for (const [key, parts] of this.#flushing) {
      const arn = parseKmsArn(key);
      if (arn === undefined) continue;
      const id = rowPrefix(arn) + this.#node;
      const expected = await this.#inventory.expect(rows, rowPrefix(arn));
      const { value } = (await rows.get(id)) ?? { value: { serial: -1 } };
      // Such a row is left for the rebuild, which would trust a replacement to be complete.
      if (value === undefined || !(await expected.isCurrent(id, value))) {
        rows.onUnauthentic(rowPrefix(arn));
        continue;
      }
      const row = parsed(value);
      const written = row.index;
      for (const part of parts) if (part.index > written) addAll(row, part);
      changes.push(await this.#inventory.put(rows, id, rowOf(row)));
    }
    return changes;
  }
  commitFlush(): void {
    this.#flushing = new Map();
  }
  abortFlush(): void {
    for (const [key, parts] of this.#flushing) {
      const later = this.#recent.get(key) ?? [noSums()];
      this.#recent.set(key, [...parts, ...later]);
    }
    this.#flushing = new Map();
  }

  #open(key: string): Sums {
    const parts = this.#recent.getOrInsertComputed(key, () => []);
    if (parts.length === 0 || this.#isReader) parts.push(noSums());
    const last = parts.at(-1);
    if (last === undefined) throw new TypeError('a key without sums');
    return last;
  }
}

const PREFIX = 'handed/';
const rowPrefix = ({ account, region, resource }: KmsArn): string =>
  `${PREFIX}${account}/${region}/${resource.replace('key/', '')}/`;

/** Returns the caller, which for an entry from a file is in its body. The body may have been erased. */
function principalOf(entry: JournalEntry, { caller }: { readonly caller?: EventFacts['caller'] }): string {
  if (caller !== undefined) return caller.arn;
  const { arn } = parseBody(entry)?.userIdentity ?? {};
  return typeof arn === 'string' ? arn : 'a principal whose name was erased';
}

const add = (map: Map<string, number>, name: string, n: number): void => {
  map.set(name, (map.get(name) ?? 0) + n);
};

function addAll(to: Sums, from: Sums): void {
  to.index = Math.max(to.index, from.index);
  to.ciphertexts += from.ciphertexts;
  for (const clear of ['dataKeys', 'plaintexts'] as const)
    for (const [name, n] of from[clear]) add(to[clear], name, n);
}

const rowOf = ({ index, ciphertexts, dataKeys, plaintexts }: Sums): JsonObject => ({
  index,
  ciphertexts,
  dataKeys: Object.fromEntries(dataKeys),
  plaintexts: Object.fromEntries(plaintexts),
});

function parsed({ index, ciphertexts, dataKeys, plaintexts }: JsonObject): Sums {
  const counts = (value: unknown): Map<string, number> =>
    new Map(
      Object.entries(Object(value)).flatMap(([name, n]) =>
        typeof n === 'number' ? [[name, n] as const] : [],
      ),
    );
  return {
    index: typeof index === 'number' ? index : 0,
    ciphertexts: typeof ciphertexts === 'number' ? ciphertexts : 0,
    dataKeys: counts(dataKeys),
    plaintexts: counts(plaintexts),
  };
}
