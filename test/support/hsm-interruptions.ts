/**
 * An HSM in this process with real files, and a copy of its files after each write: the states that a power
 * failure may leave. Tests start another HSM from each of them.
 */
import { createSecretKey, randomBytes } from 'node:crypto';
import fs, { closeSync, constants, cpSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { unlock } from '../../src/keys/hsm/client/unlock.ts';
import { clusterOperations } from '../../src/keys/hsm/operations/cluster.ts';
import type { RollbackMark } from '../../src/keys/hsm/protocol/host-messages.ts';
import { type Bootstrap, bootstraps } from '../../src/keys/hsm/protocol/host-messages.ts';
import { type Mode, modes } from '../../src/keys/hsm/protocol/values.ts';
import { HsmStateMachine } from '../../src/keys/hsm/state-machine.ts';
import { lockedParts } from '../../src/keys/hsm/unlock/open-store.ts';
import { type CustomerCa, makeCustomerCa } from './customer-ca.ts';

const names = ['log', 'slot-a', 'slot-b', 'audit'] as const;
type Name = (typeof names)[number];

let ca: CustomerCa | undefined;
export function customerCa(): CustomerCa {
  ca ??= makeCustomerCa();
  return ca;
}

export interface LocalPlan {
  readonly folder: string;
  readonly mode?: Mode;
  readonly hsmId?: string;
  readonly bootstrap?: Bootstrap;
  readonly mark?: RollbackMark;
  readonly device?: { readonly name: string; connect(): Promise<Socket> };
}

export class LocalHsm {
  static readonly hostSecret = createSecretKey(randomBytes(32));
  readonly plan: LocalPlan;
  readonly machine: HsmStateMachine;
  mark: RollbackMark;
  readonly #fds: readonly number[];

  constructor(plan: LocalPlan) {
    this.plan = plan;
    this.mark = plan.mark ?? { records: 0, tag: Buffer.alloc(16), changes: 0 };
    mkdirSync(plan.folder, { recursive: true });
    const [log = -1, slotA = -1, slotB = -1, audit = -1] = names.map((name) =>
      openSync(this.path(name), constants.O_RDWR | constants.O_CREAT, 0o600),
    );
    this.#fds = [log, slotA, slotB, audit];
    this.machine = new HsmStateMachine({
      files: { log, slotA, slotB, audit },
      hostSecret: LocalHsm.hostSecret,
      log: () => undefined,
      mark: async (mark) => {
        this.mark = { ...mark, tag: Buffer.from(mark.tag) };
      },
      changed: () => undefined,
      peerLost: () => undefined,
      connectBroker: () => plan.device?.connect() ?? Promise.reject(new Error('this host has no devices')),
    });
  }

  path(name: Name): string {
    return join(this.plan.folder, name);
  }

  async start(): Promise<this> {
    await this.machine.start({
      clusterId: 'cluster-abcdefghijk',
      hsmId: this.plan.hsmId ?? 'hsm-first234567',
      bootstrap: bootstraps.indexOf(this.plan.bootstrap ?? 'first'),
      mode: modes.indexOf(this.plan.mode ?? 'manual'),
      mark: this.mark,
      others: [],
      ...(this.plan.device && { device: this.plan.device.name }),
    });
    return this;
  }

  async initialize(): Promise<void> {
    const { csr } = this.machine.describe();
    await this.machine.initialize({
      certificate: customerCa().sign(csr),
      trustAnchor: customerCa().certificate,
    });
  }

  /** Initializes and activates the HSM. Returns the unlock code. */
  async activate(): Promise<string> {
    await this.initialize();
    return this.machine.activate('admin', 'admin-password');
  }

  /** Unlocks the HSM like a client. */
  unlock(code: string): Promise<void> {
    const { machine } = this;
    const call = async (_: string, { key }: { readonly key?: Uint8Array }) =>
      key === undefined
        ? { locked: lockedParts(machine.backups.received, machine.facts) }
        : machine.finishUnlock(createSecretKey(key));
    return unlock({ peer: machine.place, call } as unknown as HsmConnection, code);
  }

  get cluster(): ReturnType<typeof clusterOperations> {
    const { machine } = this;
    return clusterOperations(machine.active, {
      clusterChanged: () => machine.clusterChanged(),
      zeroize: (why) => machine.zeroize(why),
    });
  }

  /** Stops the HSM and its timers, and closes its files. */
  stop(): void {
    this.machine.stop();
    this.drop();
  }

  /**
   * Like a kill: nothing else is written. An unlocked HSM keeps its timers, which would use the closed file
   * descriptors a minute later, so a test file that shares its process must call `stop` instead.
   */
  drop(): void {
    for (const fd of this.#fds) closeSync(fd);
  }

  /** Returns the files and the mark after each write of `act`. */
  async cuts(act: () => Promise<unknown>): Promise<readonly LocalPlan[]> {
    const plans: LocalPlan[] = [];
    const real = { writeSync: fs.writeSync, ftruncateSync: fs.ftruncateSync };
    const then =
      <A extends unknown[], R>(write: (...args: A) => R) =>
      (...args: A): R => {
        const result = write(...args);
        if (this.#fds.includes(args[0] as number)) plans.push(this.#copy(plans.length));
        return result;
      };
    Object.assign(fs, { writeSync: then(real.writeSync), ftruncateSync: then(real.ftruncateSync) });
    syncBuiltinESMExports();
    try {
      await act();
    } finally {
      Object.assign(fs, real);
      syncBuiltinESMExports();
    }
    return plans;
  }

  #copy(number: number): LocalPlan {
    const folder = `${this.plan.folder}-cut-${this.#fds[0]}-${number}`;
    rmSync(folder, { recursive: true, force: true });
    cpSync(this.plan.folder, folder, { recursive: true });
    return { ...this.plan, folder, mark: this.mark };
  }
}

export const cutFolder = (): string => mkdtempSync(join(tmpdir(), 'lockholm-hsm-cuts-'));
