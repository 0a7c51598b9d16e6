/** A simulated HSM: the real state machine and operations, on a disk in memory. */
import { createSecretKey, randomBytes } from 'node:crypto';
import type { Vault } from '../../../../src/keys/hsm/files/vault.ts';
import { RsaGenerator } from '../../../../src/keys/hsm/objects/generate.ts';
import { clusterOperations } from '../../../../src/keys/hsm/operations/cluster.ts';
import { keyOperations } from '../../../../src/keys/hsm/operations/keys.ts';
import { objectOperations } from '../../../../src/keys/hsm/operations/objects.ts';
import { quorumOperations } from '../../../../src/keys/hsm/operations/quorum.ts';
import { userOperations } from '../../../../src/keys/hsm/operations/users.ts';
import type { RollbackMark } from '../../../../src/keys/hsm/protocol/host-messages.ts';
import { type Bootstrap, bootstraps } from '../../../../src/keys/hsm/protocol/host-messages.ts';
import { type HsmState, modes, userRoles } from '../../../../src/keys/hsm/protocol/values.ts';
import { HsmStateMachine } from '../../../../src/keys/hsm/state-machine.ts';
import type { Session } from '../../../../src/keys/hsm/users/sessions.ts';
import { Disk, type DiskImage, EMPTY_DISK } from './disk.ts';
import type { Endpoint } from './network.ts';

/** What survives a crash. */
export interface Saved {
  readonly image: DiskImage;
  readonly mark: RollbackMark;
}
export const NOTHING_SAVED: Saved = {
  image: EMPTY_DISK,
  mark: { records: 0, tag: Buffer.alloc(16), changes: 0 },
};

const hostSecret = createSecretKey(randomBytes(32));

/**
 * One run of an HSM's process. After a crash its code may still be running, but has no effect: the files were
 * saved at the crash, and it sends nothing more.
 */
export class Member {
  readonly id: string;
  readonly machine: HsmStateMachine;
  /** Errors that the HSM logged as unexpected. */
  readonly failures: string[] = [];
  /** The state at the crash; undefined while the HSM runs. */
  saved: Saved | undefined;
  /** The HSM crashes instead of making the write after this many. */
  writesUntilCrash = Number.POSITIVE_INFINITY;
  readonly #disk: Disk;
  readonly #endpoints: Endpoint[] = [];
  #mark: RollbackMark;

  constructor(id: string, { image, mark }: Saved) {
    this.id = id;
    this.#mark = mark;
    this.#disk = new Disk(image, () => {
      if (this.writesUntilCrash-- === 0) this.crash();
    });
    this.machine = new HsmStateMachine({
      files: this.#disk.descriptors,
      hostSecret,
      log: (event, details) => {
        if (event !== 'peer-refused') this.failures.push(`${event} ${JSON.stringify(details)}`);
      },
      mark: async (next) => {
        this.#mark = { ...next, tag: Buffer.from(next.tag) };
      },
      changed: () => undefined,
      peerLost: () => undefined,
      connectBroker: () => Promise.reject(new Error('this host has no devices')),
    });
  }

  get state(): HsmState | 'crashed' {
    return this.saved === undefined ? this.machine.state : 'crashed';
  }

  get vault(): Vault {
    return this.machine.unlocked.hsm.vault;
  }

  /** The members that this HSM lists as online. */
  get online(): readonly string[] {
    return this.machine.unlocked.hsm.parts.peers.live;
  }

  start(bootstrap: Bootstrap): Promise<void> {
    return this.machine.start({
      clusterId: 'cluster-abcdefghijk',
      hsmId: this.id,
      bootstrap: bootstraps.indexOf(bootstrap),
      mode: modes.indexOf('automatic'),
      mark: this.#mark,
      others: [],
    });
  }

  attach(endpoint: Endpoint, other: string, isServer: boolean): void {
    this.#endpoints.push(endpoint);
    this.machine.attachPeer(endpoint, other, isServer);
  }

  /** Returns the handlers of the client's messages. */
  get operations() {
    const { machine } = this;
    const { active } = machine;
    return {
      ...clusterOperations(active, {
        clusterChanged: () => machine.clusterChanged(),
        zeroize: (why) => machine.zeroize(why),
      }),
      ...userOperations(active),
      ...keyOperations(active),
      ...objectOperations(active, new RsaGenerator(() => false)),
      ...quorumOperations(active),
    };
  }

  /** Opens a session without a password. Throws `user-not-found`. */
  login(user: string): Session {
    const { sessions, active } = this.machine;
    const { role, version } = active.users.get(user);
    const session: Session = {
      user,
      role: userRoles[role] ?? 'crypto-user',
      version,
      objects: new Map(),
      end: () => sessions.remove(session),
    };
    sessions.add(session);
    return session;
  }

  crash(): Saved {
    this.saved ??= { image: this.#disk.image(), mark: this.#mark };
    for (const endpoint of this.#endpoints) endpoint.hangUp();
    return this.saved;
  }

  /** Releases the timers and files of this run. */
  dispose(): void {
    this.crash();
    this.machine.stop();
    for (const endpoint of this.#endpoints) endpoint.destroy();
  }

  closeDisk(): void {
    this.#disk.close();
  }
}
