/**
 * Caches decrypted tokens, to keep their decryption off the hot path. A token is a stored, encrypted secret
 * (tokens.ts). Entries are keyed by the token's nonce, but a hit requires the whole token and its binding
 * (its owner and purpose) to match, so the cache accepts nothing that decryption would refuse.
 */
import type { KeyObject } from 'node:crypto';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import type { DomainState } from './domain-state.ts';
import { keyHandle } from './key-handle.ts';
import type { Binding } from './protocol/binding.ts';
import { domainKeyOf } from './protocol/token-header.ts';
import { openToken, readBinding, wrongToken } from './tokens.ts';

/** A token with its decrypted secret and its authenticated binding. */
export interface OpenedToken {
  readonly token: Buffer;
  readonly encodedBinding: Buffer;
  readonly binding: Binding;
  readonly secret: KeyObject;
}

/**
 * Decrypts a token with the server's current internal keys. Throws `wrong-token`, `unknown-domain-key` or
 * `sealed`.
 */
export type OpenToken = (bound: { readonly token: Uint8Array; readonly binding: Uint8Array }) => OpenedToken;

const CAPACITY = 50_000;
/** The offset of the nonce in a token, in bytes. */
const NONCE_START = 6;
const NONCE_END = 18;

/**
 * Estimates an entry's memory in bytes. The secret is held encrypted, decrypted and perhaps parsed, and the
 * binding both encoded and decoded.
 */
const sizeOf = ({ token, encodedBinding }: OpenedToken): number =>
  1024 + 4 * (token.length + encodedBinding.length);

/** An LRU cache of at most `capacity` opened tokens. */
export class OpenedTokens {
  readonly #cache: LruCache<OpenedToken>;

  constructor(capacity: number = CAPACITY) {
    this.#cache = new LruCache({ entries: capacity, bytes: 128 * MIB, sizeOf });
  }

  get size(): number {
    return this.#cache.size;
  }

  /** Returns the cached token, or decrypts and caches it. Throws `wrong-token` or `unknown-domain-key`. */
  open(state: DomainState, token: Uint8Array, encodedBinding: Uint8Array): OpenedToken {
    const id = nonceOf(token);
    const known = this.#cache.get(id);
    if (known !== undefined) {
      if (!known.token.equals(token) || !known.encodedBinding.equals(encodedBinding)) throw wrongToken();
      return known;
    }
    const binding = readBinding(encodedBinding);
    const secret = keyHandle(openToken(state.keys, binding.kind, encodedBinding, token));
    const opened = {
      token: Buffer.from(token),
      encodedBinding: Buffer.from(encodedBinding),
      binding,
      secret,
    };
    this.#cache.set(id, opened);
    return opened;
  }

  forget(token: Uint8Array): void {
    this.#cache.delete(nonceOf(token));
  }

  clear(): void {
    this.#cache.clear();
  }

  /** Evicts the tokens that are encrypted under a key that `state` no longer has. */
  keepOnly(state: DomainState): void {
    this.#cache.deleteWhere(({ token }) => !state.keys.has(domainKeyOf(token)));
  }
}

function nonceOf(token: Uint8Array): string {
  const buffer = Buffer.from(token.buffer, token.byteOffset, token.byteLength);
  return buffer.toString('latin1', NONCE_START, NONCE_END);
}
