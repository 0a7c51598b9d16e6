/**
 * The states of an HSM (protocol/values.ts, `hsmStates`) and the data that it holds in each. Only states of
 * the kind `open` hold keys, so a transition to any other kind drops the keys from memory.
 *
 * The HSM's *store* is the set of its encrypted files, the *storage key* decrypts it, and the *superblock* is
 * its unencrypted header. The *vault* holds the decrypted objects in memory.
 */
import type { Socket } from 'node:net';
import type { AuditLog } from './files/audit-log.ts';
import type { HsmStore } from './files/store.ts';
import type { Superblock } from './files/superblock.ts';
import { TamperWatch } from './files/tamper-watch.ts';
import type { Vault } from './files/vault.ts';
import type { PeerLinks } from './members/peer-links.ts';
import { closeHsm, openHsm } from './open-hsm.ts';
import type { Hsm } from './operations/operation.ts';
import { HsmError } from './protocol/errors.ts';
import type { HostRequest, RollbackMark } from './protocol/host-messages.ts';
import type { HsmState } from './protocol/values.ts';
import type { HsmIds } from './unlocked-hsm.ts';
import { Sessions } from './users/sessions.ts';

export type StartRequest = HostRequest<'start'>;

/** The components that are available without the storage key. */
export interface HsmParts {
  readonly start: StartRequest;
  readonly store: HsmStore;
  readonly audit: AuditLog;
  readonly peers: PeerLinks;
}

/** The host has not sent `start` yet. */
interface NotStarted {
  readonly kind: 'not-started';
  readonly state: 'halted';
  readonly reason: string;
}

/** The files are damaged. The superblock, if readable, still identifies the HSM. */
interface Unreadable {
  readonly kind: 'unreadable';
  readonly state: 'halted';
  readonly reason: string;
  readonly start: StartRequest;
  readonly facts: Superblock | undefined;
}

/** No key of the cluster is in memory. */
interface Closed {
  readonly kind: 'closed';
  readonly state: 'joining' | 'restoring' | 'locked' | 'halted' | 'zeroized';
  readonly reason: string;
  readonly parts: HsmParts;
}

/** All keys are in memory. `opening`: they were just loaded, and nothing is served yet. */
interface Open {
  readonly kind: 'open';
  readonly state: 'opening' | 'uninitialized' | 'initialized' | 'behind' | 'active';
  readonly reason: '';
  readonly parts: HsmParts;
  readonly hsm: Hsm;
}

export interface HostHooks {
  /** Sends the host a rollback mark, a record of the store's latest state that reveals outdated files. */
  mark(mark: RollbackMark): Promise<unknown>;
  changed(state: HsmState): void;
  /** Called when the status has changed, but not the state. */
  statusChanged?(): void;
  /** Resolves with a socket to the broker, the process through which the cluster uses a hardware HSM. */
  connectBroker(): Promise<Socket>;
}

export interface LifecycleHooks extends HostHooks {
  /**
   * Responds to another program's change of the file `what`. `isRollback` is true if the files were replaced
   * by older copies.
   */
  tampered(what: string, isRollback: boolean): HsmError;
}

/** Holds the current state and performs transitions. HsmStateMachine decides when they happen. */
export class Lifecycle {
  readonly sessions = new Sessions();
  readonly watch: TamperWatch;
  readonly #hooks: LifecycleHooks;
  #current: NotStarted | Unreadable | Closed | Open = {
    kind: 'not-started',
    state: 'halted',
    reason: 'not started',
  };

  constructor(hooks: LifecycleHooks) {
    this.#hooks = hooks;
    this.watch = new TamperWatch((what, isRollback) => hooks.tampered(what, isRollback));
  }

  get state(): HsmState {
    return this.#current.state === 'opening' ? 'locked' : this.#current.state;
  }
  get reason(): string {
    return this.#current.reason;
  }
  get isStarted(): boolean {
    return this.#current.kind !== 'not-started';
  }
  /** The open HSM. Undefined while no keys are in memory. */
  get open(): Hsm | undefined {
    return this.#current.kind === 'open' ? this.#current.hsm : undefined;
  }
  /** The HSM's components. Undefined before the start, and if the files cannot be read. */
  get parts(): HsmParts | undefined {
    return 'parts' in this.#current ? this.#current.parts : undefined;
  }
  get start(): StartRequest | undefined {
    return this.#current.kind === 'unreadable' ? this.#current.start : this.parts?.start;
  }
  /** The ids of this HSM and its cluster, which are empty before the start. */
  get place(): HsmIds {
    const { clusterId = '', hsmId = '' } = this.start ?? {};
    return { clusterId, hsmId };
  }
  /** The superblock, or undefined if the HSM has none yet or cannot read it. */
  get facts(): Superblock | undefined {
    return this.#current.kind === 'unreadable' ? this.#current.facts : this.parts?.store.facts;
  }

  /** Throws `state` unless the HSM was started and its files can be read. */
  requireParts(): HsmParts {
    if (this.parts === undefined) throw new HsmError('state', `the HSM is ${this.state}`);
    return this.parts;
  }

  require(state: HsmState): void {
    if (this.state !== state) throw new HsmError('state', `the HSM is ${this.state}`);
  }

  /** Records that the files are readable. The HSM counts as halted until the next transition. */
  begin(parts: HsmParts): void {
    this.#current = { kind: 'closed', state: 'halted', reason: 'starting', parts };
  }

  /** Halts the HSM because its files cannot be read. */
  fail(reason: string, start: StartRequest, facts: Superblock | undefined): void {
    this.#current = { kind: 'unreadable', state: 'halted', reason, start, facts };
    this.#hooks.changed('halted');
  }

  /** Makes the vault's keys available to operations, and starts watching for tampering. */
  load(vault: Vault): Hsm {
    const parts = this.requireParts();
    const { place, sessions } = this;
    const { audit, peers } = parts;
    const hsm = openHsm(vault, {
      ids: place,
      audit,
      peers,
      sessions,
      mark: (mark) => this.#hooks.mark(mark),
      quorumChanged: () => this.#hooks.statusChanged?.(),
      device: {
        name: parts.start.device,
        connect: () => this.#hooks.connectBroker(),
        changed: () => this.#hooks.statusChanged?.(),
      },
    });
    this.#current = { kind: 'open', state: 'opening', reason: '', parts, hsm };
    this.watch.begin({ store: vault.store, audit });
    return hsm;
  }

  /** Runs `work`, which loads the keys. If it throws, drops them and restores the previous state. */
  opening(work: () => void): void {
    const before = this.#current;
    try {
      work();
    } catch (error) {
      if (this.#current.state === 'opening') {
        this.forgetKeys();
        this.#current = before;
      }
      throw error;
    }
  }

  /** Enters a state with keys. */
  enter(state: Exclude<Open['state'], 'opening'>): void {
    if (this.#current.kind !== 'open') throw new HsmError('state', `the HSM is ${this.state}`);
    this.#current = { ...this.#current, state };
    this.#hooks.changed(state);
  }

  /** Enters a state without keys. */
  close(state: Closed['state'], reason = ''): void {
    this.forgetKeys();
    // Reporting the same reason again would disconnect clients that ask for it.
    const isReported = reason !== '' && reason === this.reason;
    this.#current = { kind: 'closed', state, reason, parts: this.requireParts() };
    if (!isReported) this.#hooks.changed(state);
  }

  forgetKeys(): void {
    const { store, audit, peers } = this.requireParts();
    this.watch.end();
    if (this.open !== undefined) closeHsm(this.open);
    audit.signWith(undefined);
    store.close();
    this.sessions.endAll();
    peers.close();
  }
}
