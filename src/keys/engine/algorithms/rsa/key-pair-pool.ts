/**
 * Generates RSA key pairs in advance, because generating one takes up to seconds. Generation runs on the
 * thread pool, one key pair at a time, so it uses at most one processor. The stock is refilled only while no
 * caller waits for a key pair.
 */
import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';

/** How many key pairs to keep in stock, keyed by modulus length in bits. */
const STOCK: ReadonlyMap<number, number> = new Map([
  [2048, 4],
  [3072, 1],
  [4096, 2],
]);
/**
 * The delay before the stock is first filled, in milliseconds. Filling takes several CPU-seconds, which must
 * not slow down startup, and a short-lived test server needs no stock.
 */
const FIRST_AFTER = 600_000;
/** The delay before each further key pair is generated, in milliseconds. */
const NEXT_AFTER = 1000;

const generate = promisify(generateKeyPair);

/**
 * A stock of pregenerated RSA keys. Each key is returned only once. If the stock is empty, a key is generated
 * on demand.
 */
export class RsaKeyPairPool {
  readonly #stock: ReadonlyMap<number, number>;
  readonly #ready = new Map<number, Buffer[]>();
  readonly #queue = new TaskQueue();
  #waitingCallers = 0;
  #timer: NodeJS.Timeout | undefined;

  /** `stock`: how many key pairs to keep, by the length of the modulus in bits. */
  constructor(stock: ReadonlyMap<number, number> = STOCK) {
    this.#stock = stock;
  }

  /** Returns the number of key pairs in stock. */
  count(modulusLength: number): number {
    return this.#ready.get(modulusLength)?.length ?? 0;
  }

  /** Fills the stock after `delay` milliseconds. Does nothing if that is already scheduled. */
  prepare(delay: number = FIRST_AFTER): void {
    this.#timer ??= setTimeout(() => void this.#fill(), delay).unref();
  }

  /** Returns a new private key, PKCS #8 in DER. The caller erases it. */
  async take(modulusLength: number): Promise<Buffer> {
    const ready = this.#ready.get(modulusLength)?.pop();
    if (ready !== undefined) {
      this.prepare(NEXT_AFTER);
      return ready;
    }
    this.#waitingCallers += 1;
    try {
      return await this.#generate(modulusLength);
    } finally {
      this.#waitingCallers -= 1;
    }
  }

  async #fill(): Promise<void> {
    const missing = [...this.#stock].find(([length, wanted]) => this.count(length) < wanted);
    if (missing !== undefined && this.#waitingCallers === 0) {
      const [length] = missing;
      const made = await this.#generate(length);
      this.#ready.set(length, [...(this.#ready.get(length) ?? []), made]);
    }
    this.#timer = undefined;
    if (missing !== undefined) this.prepare(NEXT_AFTER);
  }

  #generate(modulusLength: number): Promise<Buffer> {
    return this.#queue.run(async () => {
      const { privateKey } = await generate('rsa', {
        modulusLength,
        publicExponent: 65537,
        publicKeyEncoding: { type: 'spki', format: 'der' },
        privateKeyEncoding: { type: 'pkcs8', format: 'der' },
      });
      return privateKey;
    });
  }
}

/** The engine's pool, shared by KMS keys, data key pairs and import keys. */
export const rsaKeyPairPool = new RsaKeyPairPool();
