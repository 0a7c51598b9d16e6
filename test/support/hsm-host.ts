/**
 * A minimal host of real HSM processes in their sandbox: opens their files, passes sockets, stores their
 * marks.
 */
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, constants, mkdirSync, openSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { hsmFlags, startSigner } from '../../src/base/processes/sandbox.ts';
import { makePair } from '../../src/base/processes/socket-pair.ts';
import { programFile } from '../../src/base/program-file.ts';
import { HsmError } from '../../src/keys/hsm/protocol/errors.ts';
import type { HostReply, RollbackMark } from '../../src/keys/hsm/protocol/host-messages.ts';
import { type Bootstrap, bootstraps } from '../../src/keys/hsm/protocol/host-messages.ts';
import { type FromHsm, HOST_SECRET_SIZE, type ToHsm } from '../../src/keys/hsm/protocol/ipc.ts';
import { type HsmState, hsmStates, type Mode, modes } from '../../src/keys/hsm/protocol/values.ts';
import { HostLink } from '../../src/keys/hsm-host/host-link.ts';

const MAIN = programFile('keys/hsm/main');
const NO_MARK: RollbackMark = { records: 0, tag: Buffer.alloc(16), changes: 0 };

export interface HsmPlan {
  readonly hsmId: string;
  readonly clusterId: string;
  /** The folder of the HSM's files and the host secret. */
  readonly folder: string;
  readonly bootstrap: Bootstrap;
  readonly mode?: Mode;
  /** The program instead of src/keys/hsm/main.ts. */
  readonly program?: string;
}

export class HostedHsm {
  readonly plan: HsmPlan;
  /** The mark that a host would store. */
  mark: RollbackMark = NO_MARK;
  link: HostLink | undefined;
  onPeerLost: (hsmId: string) => void = () => undefined;
  /** The device that the next start names, and its broker. */
  device: { readonly name: string; connect(): Promise<Socket> } | undefined;
  #child: ChildProcess | undefined;
  #server: Server | undefined;
  #port = 0;

  constructor(plan: HsmPlan) {
    this.plan = plan;
    mkdirSync(plan.folder, { recursive: true, mode: 0o700 });
    const secret = join(plan.folder, 'host-secret');
    try {
      writeFileSync(secret, randomBytes(HOST_SECRET_SIZE), { flag: 'wx', mode: 0o600 });
    } catch {
      // The file exists after the first start.
    }
  }

  get address(): { readonly host: string; readonly port: number } {
    return { host: '127.0.0.1', port: this.#port };
  }
  get pid(): number {
    return this.#child?.pid ?? 0;
  }
  get running(): boolean {
    return this.#child !== undefined;
  }
  path(name: 'log' | 'slot-a' | 'slot-b' | 'audit' | 'host-secret'): string {
    return join(this.plan.folder, name);
  }

  async start(others: readonly { hsmId: string; changes: number }[] = []): Promise<void> {
    const child = this.spawn();
    this.#child = child;
    child.once('exit', () => {
      this.#child = undefined;
    });
    const died = once(child, 'exit').then(([code]) =>
      Promise.reject(new Error(`the HSM ended with ${code}`)),
    );
    died.catch(() => undefined);
    await Promise.race([once(child, 'message'), died]);
    child.on('message', (message: FromHsm) => {
      if (message.type === 'peer-lost') this.onPeerLost(message.hsmId);
    });
    const [near, far] = await makePair();
    this.send({ type: 'host' }, far);
    this.link = new HostLink(near, {
      mark: async (mark) => {
        this.mark = mark;
      },
      changed: () => undefined,
      broker: async () => {
        if (this.device === undefined) throw new HsmError('device', 'this host has no device');
        this.send({ type: 'broker' }, await this.device.connect());
      },
      failed: () => undefined,
      closed: () => undefined,
    });
    await this.link.call('start', {
      clusterId: this.plan.clusterId,
      hsmId: this.plan.hsmId,
      bootstrap: bootstraps.indexOf(this.plan.bootstrap),
      mode: modes.indexOf(this.plan.mode ?? 'manual'),
      mark: this.mark,
      others,
      device: this.device?.name,
    });
    await this.#listen();
  }

  /** Starts only the process, without a link. */
  spawn(flags: readonly string[] = []): ChildProcess {
    const open = (name: Parameters<HostedHsm['path']>[0]): number =>
      openSync(this.path(name), constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC, 0o600);
    const fds = (['log', 'slot-a', 'slot-b', 'audit', 'host-secret'] as const).map(open);
    try {
      const stdio = ['ignore', 'ignore', 'inherit', ...fds, 'ipc'] as const;
      return startSigner([...hsmFlags(), ...flags], [this.plan.program ?? MAIN], [...stdio]);
    } finally {
      for (const fd of fds) closeSync(fd);
    }
  }

  async describe(): Promise<Omit<HostReply<'describe'>, 'state'> & { readonly state: HsmState }> {
    const told = await this.asked.call('describe', {});
    return { ...told, state: hsmStates[told.state] ?? 'halted' };
  }
  get asked(): HostLink {
    if (this.link === undefined) throw new Error('the HSM was not started');
    return this.link;
  }

  send(message: ToHsm, socket: Socket): void {
    const child = this.#child;
    if (child?.connected !== true) socket.destroy();
    else child.send(message, socket, {}, (error) => (error === null ? undefined : socket.destroy()));
  }

  async stop(): Promise<void> {
    const child = this.#child;
    this.#server?.close();
    if (child === undefined) return;
    const ended = once(child, 'exit');
    child.disconnect();
    await ended;
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#server?.close();
    if (child === undefined) return;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }

  async #listen(): Promise<void> {
    const server = createServer({ pauseOnConnect: true }, (socket) => this.send({ type: 'client' }, socket));
    // The port stays the same after a restart, because clients know it.
    server.listen(this.#port, '127.0.0.1');
    await once(server, 'listening');
    this.#server = server;
    this.#port = (server.address() as AddressInfo).port;
  }
}
