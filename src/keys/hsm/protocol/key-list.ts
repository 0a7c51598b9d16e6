/**
 * A *key list* names the keys in an HSM or in a backup. It consists of their handles, which are not secret:
 * 8 bytes for each key, in ascending order.
 */
import { hash } from 'node:crypto';
import { bytes, checked } from '@lockholm/base/wire/codec';
import { MAX_KEYS } from './values.ts';

const HANDLE_SIZE = 8;
/** Each HSM enforces MAX_KEYS by itself, so keys that several HSMs create at once can exceed that limit. */
const MAX_SIZE = 2 * MAX_KEYS * HANDLE_SIZE;

/** The encoding of a key list in a message. It is bounded, because a tenant's machine may be hostile. */
export const keyListField = checked(
  bytes,
  'list of keys',
  ({ length }) => length % HANDLE_SIZE === 0 && length <= MAX_SIZE,
);

/** A set of key handles. A handle is written as 16 hexadecimal digits. */
export class KeyList {
  readonly bytes: Buffer;
  /** The SHA-256 of `bytes`, in hexadecimal. Equal lists have the same id. */
  readonly id: string;
  #handles: ReadonlySet<string> | undefined;

  constructor(encoded: Uint8Array) {
    this.bytes = Buffer.from(encoded);
    this.id = hash('sha256', this.bytes);
  }

  static of(handles: Iterable<string>): KeyList {
    return new KeyList(Buffer.from([...handles].sort().join(''), 'hex'));
  }

  get handles(): ReadonlySet<string> {
    this.#handles ??= new Set(this.bytes.toString('hex').match(/.{16}/g));
    return this.#handles;
  }
}
