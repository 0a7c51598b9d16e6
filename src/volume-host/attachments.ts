/** The images that NBD clients may open, with their keys. They are in memory only. */
import { VolumeError } from './errors.ts';
import type { VolumeRequest } from './messages.ts';
import { cipherOf, type SectorCipher } from './store/cipher.ts';
import type { Lease, VolumeStore } from './store/store.ts';

export interface Attachment extends Lease {
  /** The id of the image, which is the name of the export. */
  readonly id: string;
  /** The id of the attachment, which is the client's TLS identity. */
  readonly attachment: string;
  readonly psk: Buffer;
  readonly cipher: SectorCipher;
  readonly connections: Set<{ destroy(): unknown }>;
}

const MAX_ENDED = 100_000;

export class Attachments {
  readonly #store: VolumeStore;
  readonly #current = new Map<string, Attachment>();
  /** One front's `detach` can overtake another's `attach`. The oldest id comes first. */
  readonly #ended = new Set<string>();

  constructor(store: VolumeStore) {
    this.#store = store;
  }

  get all(): readonly Attachment[] {
    return [...this.#current.values()];
  }

  find(attachment: string): Attachment | undefined {
    return this.#current.get(attachment);
  }

  async attach({ id, attachment, key, psk }: VolumeRequest<'attach'>): Promise<void> {
    using unlessKept = new DisposableStack();
    const lease = unlessKept.use(await this.#store.lease(id));
    const cipher = cipherOf(lease.image.header, key);
    lease.image.requireWritable();
    if (psk.length < 32 || psk.length > 64)
      throw new VolumeError('refused', 'a pre-shared key has 32 to 64 bytes');
    if (this.#ended.has(attachment)) throw new VolumeError('state', 'the attachment has ended');
    const found = this.#current.get(attachment);
    if (found === undefined) {
      this.#current.set(attachment, {
        ...lease,
        id,
        attachment,
        cipher,
        psk: Buffer.from(psk),
        connections: new Set(),
      });
      unlessKept.move();
    } else if (found.id === id && found.psk.length === psk.length) found.psk.set(psk);
    else throw new VolumeError('exists', 'the attachment exists with another image or size of key');
  }

  detach(attachment: string): void {
    const [oldest = ''] = this.#ended.add(attachment);
    if (this.#ended.size > MAX_ENDED) this.#ended.delete(oldest);
    using found = this.#current.get(attachment);
    if (found === undefined) return;
    this.#current.delete(attachment);
    for (const connection of found.connections) connection.destroy();
    found.psk.fill(0);
  }
}
