/**
 * Holds the engine's root key and its current domain state, which has the server's internal keys
 * (domain-state.ts).
 *
 * The state has *domain keys*, which encrypt stored secrets (*tokens*), a *row key*, which authenticates
 * database rows, and *session keys*, from which the secrets of STS sessions are derived. Its *epoch* is a
 * version number that only rises. An engine that has no state yet is *sealed*.
 *
 * *The seal* is the file that protects the root key. To *seal* a state is to encrypt it under the root key.
 */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { GCM_NONCE_SIZE } from '@lockholm/base/crypto/gcm';
import { randomBytes } from '@lockholm/base/crypto/random';
import {
  type DomainState,
  newDomainState,
  openDomainState,
  type SessionKey,
  sealDomainState,
} from './domain-state.ts';
import { newSecret } from './key-handle.ts';
import type { DomainSecret } from './protocol/binding.ts';
import { EngineError } from './protocol/messages.ts';

/** A new domain state, encrypted under the root key, that is not yet in force. */
export interface Proposal {
  readonly blob: Buffer;
  readonly epoch: number;
}

/** A decrypted state, with the encrypted blob that it came from. */
interface Loaded {
  readonly state: DomainState;
  readonly blob: Buffer;
}

const MAX_ID = 0xffff_ffff;

/**
 * Changes the domain state in two steps. A `propose` method only returns a new encrypted state. After the API
 * process has stored it, `examine` and `apply` make it current, so that no token depends on a state that
 * could be lost.
 */
export class Domain {
  #root: KeyObject | undefined;
  #formerRoot: KeyObject | undefined;
  #current: Loaded | undefined;
  readonly #onChange: (state: DomainState) => void;

  /** `onChange` is called each time a new state becomes current. */
  constructor(onChange: (state: DomainState) => void) {
    this.#onChange = onChange;
  }

  get root(): KeyObject | undefined {
    return this.#root;
  }
  get blob(): Buffer | undefined {
    return this.#current?.blob;
  }
  /** The current epoch, or 0 while the engine is sealed. */
  get epoch(): number {
    return this.#current?.state.epoch ?? 0;
  }
  /** The current state. Throws `sealed` if none is loaded. */
  get state(): DomainState {
    if (this.#current === undefined) throw new EngineError('sealed', 'the engine has no domain state');
    return this.#current.state;
  }

  /**
   * Sets the root key and erases `raw`. If a different root key is already set, keeps that one and returns
   * false.
   */
  setRootKey(raw: Buffer): boolean {
    const key = createSecretKey(raw);
    raw.fill(0);
    this.#root ??= key;
    return this.#root.equals(key);
  }

  /**
   * Sets the old root key during a rotation of the seal, and erases `raw`. The old key is used only to
   * decrypt states.
   */
  setFormerRootKey(raw: Buffer): void {
    this.#formerRoot = createSecretKey(raw);
    raw.fill(0);
  }

  /**
   * Decrypts and checks a state without applying it. Throws `sealed` if there is no root key, `wrong-token`
   * if the blob does not decrypt, and `stale-domain` if it is older than the current state or differs from it
   * at the same epoch.
   */
  examine(blob: Uint8Array): Loaded {
    const state =
      openDomainState(this.#needRoot(), blob) ??
      (this.#formerRoot && openDomainState(this.#formerRoot, blob));
    if (state === undefined)
      throw new EngineError('wrong-token', 'the domain state does not open under this seal');
    const loaded = { state, blob: Buffer.from(blob) };
    this.#refuseStale(loaded);
    return loaded;
  }

  /** Makes an examined state current. Throws `stale-domain` if another state has superseded it. */
  apply(loaded: Loaded): void {
    this.#refuseStale(loaded);
    if (loaded.state.epoch === this.epoch) return;
    this.#current = loaded;
    this.#onChange(loaded.state);
  }

  /** Proposes the state of a new server. */
  proposeFirst(isDev: boolean): Proposal {
    const root = this.#needRoot();
    if (this.#current !== undefined) throw new EngineError('refused', 'a domain state is in force already');
    return seal(root, newDomainState(Date.now(), isDev));
  }

  /** Proposes a new domain key and a new session key. Of the older session keys, only the last is kept. */
  proposeRotation(minimumEpoch = 0): Proposal & { readonly domainKeyId: number } {
    const next = this.#withNewDomainKey(minimumEpoch);
    return { ...seal(this.#needRoot(), next), domainKeyId: next.current.id };
  }

  /**
   * Proposes new domain, row and session keys for a rotation of the seal. `sealGeneration` numbers the new
   * seal. No earlier session key is kept.
   */
  proposeSealRotation(sealGeneration: number): Proposal {
    if (this.#formerRoot === undefined || this.state.formerRowKey !== undefined)
      throw new EngineError('refused', 'no rotation of the seal is due');
    const next = this.#withNewDomainKey(0);
    // This type requires every field of the state that holds a key. If such a field is added, the code does
    // not compile until it either replaces or keeps that key.
    const keys: Required<Pick<DomainState, DomainSecret>> = {
      keys: next.keys,
      current: next.current,
      rowKey: newSecret(),
      formerRowKey: next.rowKey,
      sessionKeys: next.sessionKeys.slice(0, 1),
      // These two keys are kept. They decrypt nothing, and stored ids, fingerprints and the audit log's
      // signing key depend on them.
      materialIdKey: next.materialIdKey,
      fingerprintKey: next.fingerprintKey,
    };
    return seal(this.#needRoot(), { ...next, ...keys, sealGeneration });
  }

  /** Proposes a state without the row key that the last rotation of the seal replaced. */
  proposeRowKeyRetirement(): Proposal {
    const { formerRowKey: _, ...state } = this.state;
    return seal(this.#needRoot(), { ...state, epoch: state.epoch + 1 });
  }

  #withNewDomainKey(minimumEpoch: number): DomainState {
    const { state } = this;
    const epoch = Math.max(state.epoch + 1, minimumEpoch);
    // After a restore, `minimumEpoch` skips the epochs that the restore has undone. Each of them may have
    // added one key, so skip as many ids to avoid reusing one.
    const id = Math.max(...state.keys.keys()) + epoch - state.epoch;
    if (id > MAX_ID) throw new EngineError('refused', 'no domain key id is left');
    const current = { id, created: Date.now(), key: newSecret() };
    const keys = new Map(state.keys).set(id, current);
    const sessionKeys = [newSessionKey(epoch), ...state.sessionKeys.slice(0, 1)];
    return { ...state, epoch, keys, current, sessionKeys };
  }

  /** Proposes a state whose only domain key is the current one. */
  proposeRetirement(): Proposal {
    const { state } = this;
    const keys = new Map([[state.current.id, state.current]]);
    return seal(this.#needRoot(), { ...state, epoch: state.epoch + 1, keys });
  }

  /** Proposes a state whose only session key is a new one. */
  proposeSessionRevocation(): Proposal {
    const { state } = this;
    const epoch = state.epoch + 1;
    return seal(this.#needRoot(), { ...state, epoch, sessionKeys: [newSessionKey(epoch)] });
  }

  /**
   * Proposes a state with a higher serial number of the rules for multi-party approval, so that older rules
   * are refused.
   */
  proposeRulesSerial(rulesSerial: number): Proposal {
    const { state } = this;
    if (rulesSerial <= (state.rulesSerial ?? 0))
      throw new EngineError('refused', 'the serial number must rise');
    return seal(this.#needRoot(), { ...state, epoch: state.epoch + 1, rulesSerial });
  }

  #needRoot(): KeyObject {
    if (this.#root === undefined) throw new EngineError('sealed', 'the engine has no root key');
    return this.#root;
  }

  #refuseStale({ state, blob }: Loaded): void {
    const stale =
      state.epoch < this.epoch ||
      (state.epoch === this.epoch && this.blob !== undefined && !this.blob.equals(blob));
    if (stale) throw new EngineError('stale-domain', `epoch ${this.epoch} is in force`);
  }
}

const newSessionKey = (epoch: number): SessionKey => ({ id: epoch, created: Date.now(), key: newSecret() });

function seal(root: KeyObject, state: DomainState): Proposal {
  if (!Number.isSafeInteger(state.epoch)) throw new EngineError('refused', 'no epoch is left');
  return { blob: sealDomainState(root, state, randomBytes(GCM_NONCE_SIZE)), epoch: state.epoch };
}
