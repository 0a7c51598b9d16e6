/**
 * Tracks the volumes that are attached, and the NBD clients that may open them. An attachment holds the data
 * key of one image (a volume's content), and a TLS pre-shared key for each client. Attachments exist only in
 * memory.
 */
import { endProofOf } from './end-proof.ts';
import { VolumeError } from './errors.ts';
import type { VolumeRequest } from './messages.ts';
import { cipherOf, type SectorCipher } from './store/cipher.ts';
import type { Lease, VolumeStore } from './store/store.ts';

/** An image that is exported over NBD. */
export interface Attachment extends Lease {
  /** The id of the image, which is also the name of the NBD export. */
  readonly id: string;
  /** The id of the attachment. */
  readonly attachment: string;
  readonly cipher: SectorCipher;
  /** The open connections, each with the holder that it authenticated as. */
  readonly connections: Map<{ destroy(): unknown }, Holder>;
}

/** A client that may open an attachment, with its TLS pre-shared key. */
export interface Holder {
  readonly identity: string;
  readonly attachment: Attachment;
  readonly psk: Buffer;
}

const MAX_ENDED = 100_000;

/**
 * The current attachments of a volume host. `attach` exports an image, `detach` ends an attachment, and
 * `revoke` locks out one client. `suspend` locks out clients until a later list omits them.
 */
export class Attachments {
  readonly #store: VolumeStore;
  readonly #current = new Map<string, Attachment>();
  /** The holders, keyed by TLS identity. */
  readonly #holders = new Map<string, Holder>();
  /**
   * The ids of ended attachments and the identities of revoked holders, oldest first. They are remembered
   * because one API process's `detach` or `revoke` can overtake another's `attach`.
   */
  readonly #ended = new Set<string>();
  /** The keys that prove the end of a holder (end-proof.ts), keyed by their TLS identity, oldest first. */
  readonly #endProofs = new Map<string, Buffer>();
  /** The newest list of suspended holders, by attachment id. */
  readonly #suspensions = new Map<string, VolumeRequest<'suspend'>>();

  constructor(store: VolumeStore) {
    this.#store = store;
  }

  get all(): readonly Attachment[] {
    return [...this.#current.values()];
  }

  /** Returns the holder with this identity, unless it is suspended. */
  findHolder(identity: string): Holder | undefined {
    const found = this.#holders.get(identity);
    const suspended = found && this.#suspensions.get(found.attachment.attachment)?.identities;
    return suspended?.includes(identity) ? undefined : found;
  }

  findEndProof(identity: string): Buffer | undefined {
    return this.#endProofs.get(identity);
  }

  async attach({ id, attachment, key, holders, writer }: VolumeRequest<'attach'>): Promise<void> {
    // The image is released on return, unless a new attachment takes it over.
    using unlessKept = new DisposableStack();
    const lease = unlessKept.use(await this.#store.lease(id));
    const cipher = cipherOf(lease.image.header, key);
    lease.image.requireWritable();
    if (holders.some(({ psk }) => psk.length < 32 || psk.length > 64))
      throw new VolumeError('refused', 'a pre-shared key has 32 to 64 bytes');
    if (this.#ended.has(attachment)) throw new VolumeError('state', 'the attachment has ended');
    let found = this.#current.get(attachment);
    if (found === undefined) {
      found = { ...lease, id, attachment, cipher, connections: new Map() };
      this.#current.set(attachment, found);
      unlessKept.move();
    } else if (found.id !== id) throw new VolumeError('exists', 'the attachment exists with another image');
    found.image.writer = this.#store.writers.update(writer);
    for (const { identity, psk } of holders)
      if (!this.#ended.has(identity)) this.#admit(found, identity, psk);
  }

  detach(attachment: string): void {
    this.#markEnded(attachment);
    this.#suspensions.delete(attachment);
    for (const holder of this.#holders.values())
      if (holder.attachment.attachment === attachment) this.#keepEndProof(holder);
    this.close(attachment);
  }

  /** Ends the export of an attachment. Unlike `detach`, this allows the attachment to be exported again. */
  close(attachment: string): void {
    using found = this.#current.get(attachment);
    if (found === undefined) return;
    this.#current.delete(attachment);
    for (const [identity, holder] of this.#holders) if (holder.attachment === found) this.#drop(identity);
  }

  revoke(identity: string): void {
    this.#markEnded(identity);
    const found = this.#holders.get(identity);
    if (found !== undefined) this.#keepEndProof(found);
    this.#drop(identity);
  }

  suspend(request: VolumeRequest<'suspend'>): void {
    const { attachment, version, identities } = request;
    if (this.#ended.has(attachment) || version < (this.#suspensions.get(attachment)?.version ?? 0)) return;
    this.#suspensions.set(attachment, request);
    for (const [connection, { identity }] of this.#current.get(attachment)?.connections ?? [])
      if (identities.includes(identity)) connection.destroy();
  }

  #admit(attachment: Attachment, identity: string, psk: Uint8Array): void {
    const found = this.#holders.get(identity);
    if (found === undefined) this.#holders.set(identity, { identity, attachment, psk: Buffer.from(psk) });
    else if (found.attachment === attachment && found.psk.length === psk.length) found.psk.set(psk);
    else throw new VolumeError('exists', 'the identity exists with another attachment or size of key');
  }

  #drop(identity: string): void {
    const found = this.#holders.get(identity);
    if (found === undefined) return;
    this.#holders.delete(identity);
    for (const [connection, holder] of found.attachment.connections)
      if (holder === found) connection.destroy();
    found.psk.fill(0);
  }

  #keepEndProof(holder: Holder): void {
    const { identity, psk } = endProofOf(holder);
    const [oldest = ''] = this.#endProofs.set(identity, psk).keys();
    if (this.#endProofs.size > MAX_ENDED) this.#endProofs.delete(oldest);
  }

  #markEnded(name: string): void {
    const [oldest = ''] = this.#ended.add(name);
    if (this.#ended.size > MAX_ENDED) this.#ended.delete(oldest);
  }
}
