/**
 * Runs the HSMs of one machine for the server, and handles the server's requests.
 *
 * An HSM can crash or be locked at any moment, so a fixed sequence of commands would often stop halfway.
 * Instead, the server states which HSMs should run. Whenever the status of one changes, the host reports it
 * to every node, and does what its cluster still needs: it connects the members, restores a backup, or
 * updates the member list. Messages that are reserved for the leader are refused from any other node.
 *
 * A *node* is a node of the server, and a *member* is an HSM of a CloudHSM cluster. The host keeps a
 * *rollback mark* for each HSM, which records how many changes the HSM has made and how many of them are in a
 * backup. A *broker* is the process through which HSMs use a hardware HSM, and an *image* is an HSM backup
 * for disaster recovery.
 */

import type { Socket } from 'node:net';
import { DiskGauge, measureFolders } from '@lockholm/base/files/disk-gauge';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { type Route, routesOf } from '@lockholm/base/wire/link';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { HsmLink } from '../hsm/host.ts';
import { identityFingerprint } from '../hsm/protocol/chain.ts';
import { HsmError } from '../hsm/protocol/errors.ts';
import { modes } from '../hsm/protocol/values.ts';
import { BackupFiles } from './backup-files.ts';
import type { BackupTarget } from './backup-target.ts';
import { BrokerProcess } from './broker/process.ts';
import type { HostRequest } from './client.ts';
import { type Device, deviceDigest } from './devices.ts';
import { eraseHsmFiles, hsmBackupsPath, hsmFolders } from './files.ts';
import { HostedHsm } from './hosted-hsm.ts';
import { Images } from './images.ts';
import { type HsmStatus, leaderMessages, type RunRequest, toApiProcess, toHost } from './messages.ts';
import { PeerSockets } from './peer-sockets.ts';
import { RollbackMarks } from './rollback-marks.ts';

/** The settings of a host that runs on a machine of its own. */
export interface OwnMachine {
  readonly id: string;
  /** The address on which all HSMs listen, each on its own port. */
  readonly address: string;
  /** Where the host sends backups for disaster recovery. Default: nowhere. */
  readonly backupTarget?: BackupTarget;
}

export interface HostOptions {
  readonly data: string;
  /** The folder of the HSMs' own files and rollback marks. Default: `data`. */
  readonly home?: string | undefined;
  readonly machine?: OwnMachine;
  /** The hardware HSMs that the setting `devices` lists, if any. */
  readonly devices?: readonly Device[];
  readonly log: Log;
  /**
   * Requests the host secret, the key that an HSM needs to start, which is derived from the server's seal.
   * The answer arrives through `HostedHsm.start` or `HostedHsm.startFailed`.
   */
  requestSecret(hsmId: string, family: string): void;
}

const APPROVAL_POLL_MS = 1_000;
const LEADER_CODES: ReadonlySet<number> = new Set(leaderMessages.map((name) => toHost[name].code));

/** Runs the HSMs that the server requests, connects the members of each cluster, and reports their status. */
export class Host {
  readonly #options: HostOptions;
  readonly #home: string;
  readonly #marks: RollbackMarks;
  readonly #backups: BackupFiles;
  readonly #images: Images;
  readonly #gauge: DiskGauge;
  readonly #peers = new PeerSockets();
  readonly #hsms = new Map<string, HostedHsm>();
  /** The work that follows a change of an HSM's status, in one queue for each HSM. */
  readonly #work = new TaskQueue();
  /** Polls for the approval of an HSM that joins, keyed by cluster. */
  readonly #approvalPolls = new Map<string, NodeJS.Timeout>();
  /** The fingerprint of the identity that this host last approved for an HSM. */
  readonly #approved = new WeakMap<HostedHsm, string>();
  /**
   * The broker of each cluster that uses a hardware HSM. Members share it, so that a PIN is tried only once.
   */
  readonly #brokers = new Map<string, BrokerProcess>();
  /**
   * The ids of removed HSMs. A `run` that was sent before the server recorded the removal must not start one
   * again.
   */
  readonly #removed = new Set<string>();
  /** The connections of the server's nodes. */
  readonly #nodes = new Set<HsmLink<typeof toApiProcess>>();
  /** The connection that last declared itself the leader, with the message `claim`. */
  #leader: HsmLink<typeof toApiProcess> | undefined;
  #areClientsPaused = false;

  constructor(options: HostOptions) {
    this.#options = options;
    this.#home = options.home ?? options.data;
    this.#marks = new RollbackMarks(this.#home);
    this.#backups = new BackupFiles(options.data);
    // On the server's own machine, the API process reads and writes the files of backups in any case.
    const target = options.machine
      ? (options.machine.backupTarget ?? { kind: 'none' })
      : ({ kind: 'server' } as const);
    this.#images = new Images(target, this.#backups);
    const folders = [
      { id: 'data', folder: options.data },
      ...hsmFolders(this.#home),
      { id: 'hsm-backups', folder: hsmBackupsPath(options.data) },
      ...(target.kind === 'folder' ? [{ id: 'images', folder: target.folder }] : []),
    ];
    this.#gauge = new DiskGauge(() => measureFolders(folders));
  }

  hsm(id: string): HostedHsm | undefined {
    return this.#hsms.get(id);
  }

  /** Serves the requests of one node of the server. */
  attach(socket: Socket): void {
    const routes = routesOf(toHost, {
      run: (request) => this.#run(request),
      describe: async ({ hsmId }) => {
        const hsm = this.#require(hsmId);
        await hsm.refresh();
        return hsm.status();
      },
      initialize: async ({ hsmId, certificate, trustAnchor }) => {
        const hsm = this.#require(hsmId);
        await hsm.link().call('initialize', { certificate, trustAnchor });
        await hsm.refresh();
        return {};
      },
      remove: ({ hsmId }) => this.#remove(hsmId),
      backupWithKeys: (request) => this.#backUp(request),
      listKeys: ({ hsmId }) => this.#require(hsmId).link().call('listKeys', {}),
      checkBackup: ({ backupId }) => this.#backups.check(backupId),
      removeBackup: async ({ backupId }) => {
        await this.#backups.remove(backupId);
        return {};
      },
      copyBackup: async ({ backupId, sourceId }) => {
        await this.#backups.copy(sourceId, backupId);
        return {};
      },
      exports: ({ hsmId, after }) => this.#require(hsmId).link().call('exports', { after }),
      unwrapped: ({ hsmId, after }) => this.#require(hsmId).link().call('unwrapped', { after }),
      exportsRecorded: ({ hsmId, ids }) => this.#require(hsmId).link().call('exportsRecorded', { ids }),
      identify: () => ({ machine: this.#options.machine?.id ?? '' }),
      claim: () => {
        this.#leader = link;
        return {};
      },
      report: ({ hsmId }) => {
        const hsm = this.#hsms.get(hsmId);
        if (hsm !== undefined) sendStatus(link, hsm.status());
        return {};
      },
      pauseClients: async ({ isPaused }) => {
        this.#areClientsPaused = isPaused;
        await Promise.all([...this.#hsms.values()].map((hsm) => hsm.applyClientPause()));
        return {};
      },
      hasBackup: ({ backupId }) => ({ exists: this.#backups.has(backupId) }),
      measureDisks: async () => ({ disks: await this.#gauge.refresh() }),
      backupTarget: () => this.#images.describeTarget(),
      makeImageWithKeys: ({ hsmId }) => this.#images.make(this.#require(hsmId)),
      readImage: (request) => this.#images.read(request),
      writeBackup: async (request) => {
        await this.#images.receive(request);
        return {};
      },
    });
    const link: HsmLink<typeof toApiProcess> = new HsmLink(socket, toApiProcess, {
      routes: routes.map((route) =>
        route && LEADER_CODES.has(route.code) ? this.#fenced(route, () => link) : route,
      ),
      pauseWhenBlocked: true,
      failed: (error) => this.#options.log('host-request-failed', errorOrigin(error)),
      closed: () => this.#nodes.delete(link),
    });
    this.#nodes.add(link);
  }

  /** Passes the connection of the HSM `from` on another host to the HSM `hsmId`. */
  acceptPeer(hsmId: string, from: string, socket: Socket): void {
    const hsm = this.#hsms.get(hsmId);
    if (hsm === undefined) socket.destroy();
    else hsm.remotePeers.accept(from, socket);
  }

  async stop(): Promise<void> {
    for (const poll of this.#approvalPolls.values()) clearTimeout(poll);
    await Promise.all([...this.#hsms.values()].map((hsm) => hsm.stop()));
    for (const broker of this.#brokers.values()) broker.kill();
  }

  /** Wraps a route so that it serves only the leader's connection. */
  #fenced(route: Route, link: () => HsmLink<typeof toApiProcess>): Route {
    const handle = (request: unknown): unknown => {
      if (this.#leader !== link()) throw new HsmError('not-allowed', 'another node of the server leads');
      return route.handle(request);
    };
    return { ...route, handle };
  }

  async #backUp({ hsmId, backupId, keepsFolder }: HostRequest<'backupWithKeys'>) {
    const hsm = this.#require(hsmId);
    const { blob, ...made } = await this.#backups.make(hsm.link(), backupId);
    if (!keepsFolder) await this.#images.copyToFolder(blob);
    return made;
  }

  #connectBroker(request: RunRequest): Promise<Socket> {
    const { clusterId } = request;
    const device = this.#deviceOf(request);
    const broker = this.#brokers.get(clusterId) ?? new BrokerProcess(clusterId, this.#options.log);
    this.#brokers.set(clusterId, broker);
    return broker.connect(device);
  }

  /**
   * Finds the requested hardware HSM in the host's own configuration. A PKCS #11 module is code, so the API
   * process, which may be compromised, must never supply its path.
   */
  #deviceOf({ device }: RunRequest): Device {
    const { devices = [], machine } = this.#options;
    const found = devices.find(({ name, account }) => name === device?.name && account === device.account);
    if (found === undefined)
      throw new HsmError('device', 'the setting devices of its machine has no such device for this account');
    if (machine === undefined && device?.digest !== deviceDigest(found))
      throw new HsmError('device', 'the custodians have not approved its entry in the setting devices');
    return found;
  }

  #require(hsmId: string): HostedHsm {
    const hsm = this.#hsms.get(hsmId);
    if (hsm === undefined) throw new HsmError('not-found', `the HSM ${hsmId} does not run here`);
    return hsm;
  }

  #run(asked: RunRequest): Record<string, never> {
    if (this.#removed.has(asked.hsmId)) return {};
    const { machine } = this.#options;
    // No cluster spans the server's machine and another. A route to a peer would only let the API process
    // pose as a member.
    const request = machine === undefined ? { ...asked, peers: [] } : { ...asked, address: machine.address };
    const running = this.#hsms.get(request.hsmId);
    if (running !== undefined) {
      if (request.clusterId !== running.request.clusterId)
        throw new HsmError('refused', `${request.hsmId} belongs to another cluster`);
      // Otherwise the HSM would send the PIN of its token to a different token.
      if (request.device?.name !== running.request.device?.name)
        throw new HsmError('refused', `${request.hsmId} has another device`);
      running.request = request;
      // The members in the request may have changed, and the host acts on them with the next status.
      running.checkHealth();
      return {};
    }
    const { log, requestSecret } = this.#options;
    const hsm = new HostedHsm(request, {
      home: this.#home,
      log,
      marks: this.#marks,
      requestSecret,
      areClientsPaused: () => this.#areClientsPaused,
      bytesOf: (account) =>
        this.#hsms
          .values()
          .filter((each) => each.request.limit?.account === account)
          .reduce((sum, each) => sum + each.fileBytes, 0),
      connectBroker: (current) => this.#connectBroker(current),
      changed: (changed) => this.#changed(changed),
      peerLost: (hsmId, otherId) => {
        const one = this.#hsms.get(hsmId);
        const other = this.#hsms.get(otherId);
        if (one !== undefined && other !== undefined) this.#peers.reconnect(one, other);
      },
    });
    this.#hsms.set(request.hsmId, hsm);
    return {};
  }

  async #remove(hsmId: string): Promise<Record<string, never>> {
    const hsm = this.#hsms.get(hsmId);
    this.#hsms.delete(hsmId);
    this.#removed.add(hsmId);
    if (hsm !== undefined) {
      this.#peers.remove(hsm);
      await hsm.stop();
      if (this.#membersWith(hsm).length === 0) this.#brokers.delete(hsm.request.clusterId);
    }
    eraseHsmFiles(this.#home, hsmId);
    await this.#marks.remove(hsmId);
    return {};
  }

  #changed(hsm: HostedHsm): void {
    // The HSM is still being constructed, or was removed.
    if (this.#hsms.get(hsm.id) !== hsm) return;
    for (const node of this.#nodes) sendStatus(node, hsm.status());
    hsm.remotePeers.update();
    const members = this.#membersWith(hsm);
    this.#peers.update(members);
    this.#pollApproval(hsm, members);
    for (const each of members) void this.#work.run(() => this.#serve(each, members), each.id);
  }

  #membersWith({ request }: HostedHsm): readonly HostedHsm[] {
    return [...this.#hsms.values()].filter((each) => each.request.clusterId === request.clusterId);
  }

  /** An HSM does not notify the host when its administrator approves another HSM, so the host polls. */
  #pollApproval({ request: { clusterId } }: HostedHsm, members: readonly HostedHsm[]): void {
    if (this.#approvalPolls.has(clusterId) || members.every(({ state }) => state !== 'joining')) return;
    const poll = (): void => {
      this.#approvalPolls.delete(clusterId);
      for (const each of members) if (each.state === 'active') each.checkHealth();
    };
    this.#approvalPolls.set(clusterId, setTimeout(poll, APPROVAL_POLL_MS).unref());
  }

  /** Restores the HSM's backup if needed, and updates its member list. Never rejects. */
  async #serve(hsm: HostedHsm, members: readonly HostedHsm[]): Promise<void> {
    try {
      await this.#restoreIfRequested(hsm);
      await hsm.stopWaitingForLostMembers();
      await this.#updateMembers(hsm, members);
      hsm.clearProblem();
    } catch (error) {
      if (error instanceof HsmError && error.code === 'unavailable') return;
      this.#options.log('hsm-not-served', { hsm: hsm.id, ...errorOrigin(error) });
      hsm.reportProblem(error);
    }
  }

  async #restoreIfRequested(hsm: HostedHsm): Promise<void> {
    const { backupId, clusterCertificate } = hsm.request;
    if (hsm.state !== 'restoring' || backupId === '') return;
    await this.#backups.restore(hsm.link(), backupId, clusterCertificate);
    await hsm.refresh();
  }

  /**
   * Removes deleted members from the cluster. With automatic unlock it also approves the HSMs that join on
   * this host. It never approves an HSM on another host, because a hostile server could name an HSM of its
   * own.
   */
  async #updateMembers(hsm: HostedHsm, members: readonly HostedHsm[]): Promise<void> {
    const known = hsm.described;
    if (hsm.state !== 'active' || known === undefined) return;
    for (const id of known.members)
      if (id !== hsm.id && hsm.request.removed.includes(id))
        await hsm.link().call('removeMember', { hsmId: id });
    if (modes[known.mode] !== 'automatic') return;
    for (const other of members) {
      const identity = other.state === 'joining' ? other.described?.identity : undefined;
      if (identity === undefined) continue;
      // An HSM that restarts before it has joined has a new identity, and needs another approval.
      const fingerprint = identityFingerprint(identity);
      if (known.members.includes(other.id) && this.#approved.get(other) === fingerprint) continue;
      await hsm.link().call('approveMember', { hsmId: other.id, identity });
      this.#approved.set(other, fingerprint);
      await hsm.refresh();
    }
  }
}

/**
 * Sends a status report to a node. A node that does not answer is disconnected, so that it asks again instead
 * of keeping an outdated status.
 */
function sendStatus(node: HsmLink<typeof toApiProcess>, status: HsmStatus): void {
  node.call('status', status).catch(() => node.close());
}
