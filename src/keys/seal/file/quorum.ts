/**
 * Implements the quorum slots of the seal, the file that protects the root key. A slot is one unseal method,
 * and a quorum slot needs several people to cooperate. The slot's key is split into Shamir shares, and each
 * share is encrypted to one share holder.
 */
import { hash, type KeyObject } from 'node:crypto';
import { encryptToRecipient } from '@lockholm/base/crypto/age';
import { fillRandom } from '@lockholm/base/crypto/random';
import { NOT_A_SHARE, SHARE_LINE } from '@lockholm/base/crypto/share-line';
import { assertDefined } from '@lockholm/base/ids';
import { newSalt, type QuorumSlot, type ShareHolder, type Slot, wrapRoot } from './document.ts';
import { SealError } from './error.ts';

const library = () => import('shamir-secret-sharing');

/** Creates a slot that wraps the root key, and that any `threshold` of the holders can unseal. */
export async function newQuorumSlot(
  { id, threshold, isProved }: Pick<QuorumSlot, 'id' | 'threshold' | 'isProved'>,
  holders: readonly ShareHolder[],
  root: KeyObject,
): Promise<QuorumSlot> {
  const key = fillRandom(new Uint8Array(32));
  const parts = await (await library()).split(key, holders.length, threshold);
  const shares = await Promise.all(
    holders.map(async ({ name, recipient }, i) => {
      const part = assertDefined(parts[i], 'share');
      const line = `lockholm-share-v1 ${id} ${name} ${part.toBase64()}\n`;
      return {
        name,
        recipient,
        encrypted: await encryptToRecipient(recipient, line),
        sha256: hash('sha256', part),
      };
    }),
  );
  const slot = {
    id,
    kind: 'quorum',
    threshold,
    shares,
    isProved,
    ...wrapRoot(key, newSalt(), root),
  } as const;
  for (const secret of [key, ...parts]) secret.fill(0);
  return slot;
}

/** Keeps the shares that share holders have sent, until a slot has enough. */
export class ShareCollector {
  /** The shares, keyed by their hash, so that the shares of a replaced slot never count. */
  readonly #shares = new Map<string, Uint8Array>();

  /** Returns the names of the share holders whose shares have been received. */
  received({ shares }: QuorumSlot): readonly string[] {
    return shares.filter(({ sha256 }) => this.#shares.has(sha256)).map(({ name }) => name);
  }

  /** Checks and keeps a decrypted share, and returns its slot. Throws SealError naming a wrong share. */
  add(line: string, slots: readonly Slot[]): QuorumSlot {
    const [, id, name, encoded = ''] = SHARE_LINE.exec(line.trim()) ?? [];
    if (name === undefined) throw new SealError('refused', NOT_A_SHARE);
    const share = Uint8Array.from(Buffer.from(encoded, 'base64'));
    const sha256 = hash('sha256', share);
    const slot = slots.find((each) => each.id === id);
    if (slot?.kind !== 'quorum' || !slot.shares.some((each) => each.name === name && each.sha256 === sha256))
      throw new SealError(
        'refused',
        `The share of ${name} is wrong: it is damaged, or from another seal or an earlier generation. ` +
          `The other shares are kept. To get the right one: lockholm seal share ${name}`,
      );
    this.#shares.set(sha256, share);
    return slot;
  }

  /** Returns the slot's key and erases all shares, or returns undefined if there are too few. */
  async combine(slot: QuorumSlot): Promise<Uint8Array | undefined> {
    const parts = slot.shares.flatMap(({ sha256 }) => this.#shares.get(sha256) ?? []);
    if (parts.length < slot.threshold) return undefined;
    const key = await (await library()).combine(parts);
    this.clear();
    return key;
  }

  clear(): void {
    for (const share of this.#shares.values()) share.fill(0);
    this.#shares.clear();
  }
}
