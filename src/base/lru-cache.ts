/**
 * A cache that evicts the least recently used entries, approximately. Entries are in two generations. A hit
 * in the old one moves the entry to the young one. When the young generation reaches half of the limit, the
 * old generation is dropped, and the young generation takes its place. So a hit costs one look-up.
 */
export interface LruLimits<V> {
  /** The most memory that keys and values may take. The newest entry is kept even if it is larger. */
  readonly bytes: number;
  /**
   * Estimates the bytes that a value keeps alive, for hostile input too. The estimate MUST NOT change while
   * the value is cached.
   */
  readonly sizeOf: (value: V) => number;
  /** The largest number of entries. */
  readonly entries?: number;
}

export const MIB = 1024 * 1024;
/**
 * The estimated overhead of an entry: a slot in a map, the header of its key, and an object of a few numbers.
 */
const ENTRY_BYTES = 128;

/**
 * The `sizeOf` for flags, numbers and objects of a few numbers. The overhead of an entry already covers them.
 */
export const smallValue = (): number => 0;
/** Returns the most memory that the characters of a string take. */
export const textBytes = (text: string): number => 2 * text.length;

/** A string-keyed cache, bounded by the memory that it takes. */
export class LruCache<V> {
  readonly #entries: number;
  readonly #maxYoungSize: number;
  readonly #sizeOf: (key: string, value: V) => number;
  #young = new Map<string, V>();
  #old = new Map<string, V>();
  /** The size of the young generation. */
  #youngSize = 0;

  constructor({ bytes, sizeOf, entries = Number.POSITIVE_INFINITY }: LruLimits<V>) {
    this.#entries = Math.max(1, Math.floor(entries / 2));
    this.#maxYoungSize = bytes / 2;
    this.#sizeOf = (key, value) => ENTRY_BYTES + textBytes(key) + sizeOf(value);
  }

  get size(): number {
    return this.#young.size + this.#old.size;
  }

  get(key: string): V | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old !== undefined) this.set(key, old);
    return old;
  }

  /** Returns the cached value, or creates and caches it. */
  getOrCreate(key: string, create: (key: string) => V): V {
    const known = this.get(key);
    if (known !== undefined) return known;
    const value = create(key);
    this.set(key, value);
    return value;
  }

  /** Whether the key is cached. This does not count as a use of the entry. */
  has(key: string): boolean {
    return this.#young.has(key) || this.#old.has(key);
  }

  set(key: string, value: V): void {
    this.delete(key);
    const size = this.#sizeOf(key, value);
    if (
      this.#young.size >= this.#entries ||
      (this.#youngSize + size > this.#maxYoungSize && this.#young.size > 0)
    ) {
      this.#old = this.#young;
      this.#young = new Map();
      this.#youngSize = 0;
    }
    this.#young.set(key, value);
    this.#youngSize += size;
  }

  delete(key: string): void {
    const young = this.#young.get(key);
    if (young !== undefined) this.#youngSize -= this.#sizeOf(key, young);
    this.#young.delete(key);
    this.#old.delete(key);
  }

  deleteWhere(matches: (value: V) => boolean): void {
    for (const generation of [this.#young, this.#old]) {
      for (const [key, value] of generation) if (matches(value)) this.delete(key);
    }
  }

  clear(): void {
    this.#young = new Map();
    this.#old = new Map();
    this.#youngSize = 0;
  }
}

/** Caches the results of a pure function in at most `bytes` of memory. */
export function memoize<V extends string | boolean>(
  bytes: number,
  compute: (key: string) => V,
): (key: string) => V {
  const cache = new LruCache<V>({ bytes, sizeOf: (value) => textBytes(String(value)) });
  return (key) => cache.getOrCreate(key, compute);
}

const objectKeys = new WeakMap<object, string>();
let lastObjectKey = 0;

/**
 * Returns a unique cache key for an object. Use it with an LruCache instead of a WeakMap if the cached values
 * can be much larger than their source objects, because a WeakMap would not bound their memory.
 */
export function cacheKeyOf(source: object): string {
  let key = objectKeys.get(source);
  if (key === undefined) {
    key = `#${++lastObjectKey}`;
    objectKeys.set(source, key);
  }
  return key;
}
