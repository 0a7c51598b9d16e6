/** Two nodes, an object store, and PostgreSQL on a small disk. Each part can be made to fail. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { initRepository } from '../../../src/backup/repository/folder.ts';
import { createSealFile } from '../../../src/keys/seal/file/file.ts';
import { Checker, findLeader } from '../../../tools/cluster/checker.ts';
import { Client } from '../../../tools/cluster/client.ts';
import { bucketFlags, startLockholmStore } from '../../support/buckets.ts';
import { reservePorts } from '../../support/free-address.ts';
import { createRootKey, SHORT_WAIT, STORE_SIZE } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { startPostgres, type TestPostgres, unprivileged } from '../../support/postgres.ts';
import { processesOf } from '../../support/processes.ts';
import { startProcess, type TestServer } from '../../support/server.ts';
import { Link } from './link.ts';

const CLOCK_JUMP = import.meta.resolve('./clock-jump.ts');

/** A server keeps its ports and its data folder when it restarts. */
export class SiteServer {
  data: string;
  readonly port: number;
  readonly #args: readonly string[];
  #server: TestServer | undefined;

  constructor(data: string, port: number, args: readonly string[]) {
    this.data = data;
    this.port = port;
    this.#args = [...args, '--admin-listen', `127.0.0.1:${this.adminPort}`];
  }

  get adminPort(): number {
    return this.port + 10_000;
  }
  get endpoint(): string {
    return `http://127.0.0.1:${this.port}`;
  }
  get server(): TestServer {
    return this.#server as TestServer;
  }

  async start(args: readonly string[] = [], data = this.data, preload = CLOCK_JUMP): Promise<void> {
    const listen = `127.0.0.1:${this.port}`;
    this.#server = await startProcess({
      data,
      listen,
      args: [...this.#args, ...args],
      env: { NODE_OPTIONS: `--import ${preload}` },
    });
  }

  async stop(): Promise<void> {
    await this.#server?.stop();
  }

  signalApiProcess(signal: NodeJS.Signals): void {
    for (const pid of processesOf(this.server.pid, 'server/api-process/main')) process.kill(pid, signal);
  }

  /** Returns the status of `/livez` or `/readyz`, or 0 if there is no answer. */
  probe(path: string): Promise<number> {
    return fetch(`http://127.0.0.1:${this.adminPort}${path}`).then(
      (response) => response.text().then(() => response.status),
      () => 0,
    );
  }
}

export type SiteNode = SiteServer & { readonly link: Link };

export type Site = Awaited<ReturnType<typeof startSite>>;

export async function startSite(started: AsyncDisposableStack, diskSize: string, hasRepository: boolean) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-site-'));
  started.defer(() => rmSync(folder, { recursive: true, force: true }));
  chmodSync(folder, 0o711);
  const disk = await mountDisk(diskSize, started);
  let servers = 0;
  const startDatabase = async (standbyOf?: string) => {
    const place = { ...(disk && { data: join(disk, `${++servers}`) }), ...(standbyOf && { standbyOf }) };
    const settings = {
      max_wal_size: '48MB',
      min_wal_size: '48MB',
      wal_keep_size: '16MB',
      max_slot_wal_keep_size: '16MB',
    };
    return started.adopt(await startPostgres(settings, place), (open) => open.destroy());
  };
  const [first, store] = await Promise.all([startDatabase(), startLockholmStore()]);
  started.defer(() => store.stop());
  let primary = first;

  const seal = join(folder, 'seal');
  const objects = store.newPrefix();
  const port = await reservePorts();
  createSealFile(seal);
  const common = [
    STORE_SIZE,
    SHORT_WAIT,
    '--seal',
    seal,
    '--objects',
    objects.url,
    ...bucketFlags('objects', objects),
  ];
  if (hasRepository) {
    await initRepository(join(folder, 'repository'), 'repo');
    common.push('--backup', join(folder, 'repository'));
  }
  const nodes = await Array.fromAsync([0, 1], async (i): Promise<SiteNode> => {
    const link = new Link(() => primary.port);
    const url = first.url.replace(`:${first.port}/`, `:${await link.listen()}/`);
    return Object.assign(new SiteServer(join(folder, `node-${i}`), port + i, ['--store', url, ...common]), {
      link,
    });
  });
  started.defer(async () => void (await Promise.all(nodes.map((node) => node.stop()))));
  await Promise.all(nodes.map((node) => node.start()));
  const [{ data, endpoint }] = nodes as [SiteNode];
  const credentials = await createRootKey(data);
  return {
    folder,
    disk,
    nodes,
    credentials,
    /** The first of two free ports for a load balancer. */
    sparePort: port + 3,
    /** One for each node. They do not retry. */
    clients: nodes.map((node) => new Client(node.endpoint, credentials, 1)),
    checker: await Checker.create(new Client(endpoint, credentials, 3), data),
    primary: () => primary,
    startStandby: () => startDatabase(primary.url),
    /** Ends the primary as in a crash, and promotes the standby. */
    async failOver(standby: TestPostgres): Promise<void> {
      await primary.destroy();
      primary = standby;
      await standby.promote();
    },
    async leader(among: readonly SiteNode[] = nodes): Promise<SiteNode> {
      const found = await waitFor('a node leads', () => findLeader(among.map((node) => node.data)));
      return among.find((node) => node.data === found) as SiteNode;
    },
  };
}

/** Runs a shell command as the user of PostgreSQL, who owns the small disk. */
export const runOnDisk = (command: string, disk: string): Promise<unknown> =>
  promisify(execFile)('sh', ['-c', command], { ...unprivileged, cwd: disk });

/**
 * Returns the path of a new tmpfs, which lives in the namespaces of a child process. Undefined if they are
 * not allowed.
 */
async function mountDisk(size: string, started: AsyncDisposableStack): Promise<string | undefined> {
  const script = `mount -t tmpfs -o size=${size} none /tmp && echo mounted && exec cat`;
  const child = spawn('unshare', ['-rm', 'sh', '-c', script], { ...unprivileged, cwd: '/' });
  started.defer(() => void child.kill());
  const [said] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
  return String(said).includes('mounted') ? `/proc/${child.pid}/root/tmp` : undefined;
}
