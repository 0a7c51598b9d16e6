/**
 * Two nodes behind a proxy that sends each request to the other one, with a host for HSMs and one for
 * volumes. To a test, they look like one server.
 */
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, createServer, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { configSection, credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { startHsmMachine, withHsmsAt } from './hsm-machine.ts';
import { joinMachinesFlags, machinesFlag } from './machines-setting.ts';
import { createRootKey, STORE_SIZE } from './nodes.ts';
import { createDatabase } from './postgres.ts';
import { objectFlags, type ServerOptions, startProcess, type TestServer } from './server.ts';
import { startVolumeHost } from './volume-host.ts';

/** What outlasts the processes, as the data folder of one server does. */
interface Deployment {
  readonly folder: string;
  readonly url: string;
  /** The addresses of the hosts and the flags that name them, after the first start. */
  hosts?: { readonly hsms: string; readonly volumes: string; readonly flags: readonly string[] };
}

const root = mkdtempSync(join(tmpdir(), 'lockholm-nodes-'));
process.once('exit', () => rmSync(root, { recursive: true, force: true }));
/** By the data folder of the first node. */
const deployments = new Map<string, Deployment>();

/**
 * Creates a database on the server of `url`, unless `options.data` was used before. The data folder and the
 * process are those of the first node.
 */
export async function startAlternatingNodes(url: string, options: ServerOptions): Promise<TestServer> {
  const {
    data = join(mkdtempSync(join(root, 'first-')), 'data'),
    listen = '127.0.0.1:0',
    args = [],
  } = options;
  const known = deployments.get(data);
  const isForeign = known === undefined && existsSync(data) && readdirSync(data).length > 0;
  if (isForeign || args.some((arg) => /^--(?:dev|tls)/.test(arg)))
    throw new Error(
      'Nodes have no --dev or --devices, and take over no data folder; the proxy has no TLS: see one-server.ts.',
    );
  const deployment = known ?? { folder: mkdtempSync(join(root, 'rest-')), url: await createDatabase(url) };
  deployments.set(data, deployment);
  const { folder } = deployment;
  const seal = args.includes('--seal') ? (args[args.indexOf('--seal') + 1] ?? '') : join(folder, 'seal');
  if (!existsSync(seal)) createSealFile(seal);

  await using starting = new AsyncDisposableStack();
  const hosts = starting.adopt(await startHosts(deployment), (open) => open.stop());
  const common = [
    '--store',
    deployment.url,
    STORE_SIZE,
    '--seal',
    seal,
    ...hosts.flags,
    ...objectFlags(folder, args),
    ...args,
  ];
  const ownPorts = args
    .flatMap((arg) => /^--(?:admin|console|xks)-listen/.exec(arg) ?? [])
    .map((flag) => `${flag}=127.0.0.1:0`);
  const start = async (data: string, more: readonly string[]) =>
    starting.adopt(
      await startProcess({
        ...options,
        data,
        listen: '127.0.0.1:0',
        args: joinMachinesFlags([...common, ...more]),
      }),
      async (node) => void (await node.stop()),
    );
  const starts = [start(data, []), start(join(folder, 'second'), ownPorts)] as const;
  await Promise.allSettled(starts);
  const [first, second] = await Promise.all(starts);
  const proxy = starting.adopt(await startProxy([first.endpoint, second.endpoint], listen), (open) =>
    open.close(),
  );
  if (known === undefined)
    writeFileSync(first.credentialsFile, credentialsSection('default', await createRootKey(data)), {
      mode: 0o600,
    });
  writeFileSync(first.configFile, configSection('default', proxy.endpoint, 'us-east-1'), { mode: 0o600 });
  const running = starting.move();
  return {
    ...first,
    endpoint: proxy.endpoint,
    database: deployment.url,
    hsms: join(folder, 'hsms', 'hsm'),
    volumes: join(folder, 'volumes', 'volumes'),
    logged: () => first.logged() + second.logged(),
    stop: () => running.disposeAsync().then(first.stop),
    async kill() {
      await Promise.all([first.kill(), second.kill(), hosts.kill()]);
      await running.disposeAsync();
    },
  };
}

async function startHosts(deployment: Deployment) {
  const { folder, hosts: before } = deployment;
  const [hsms, volumes] = await Promise.all([
    startHsmMachine(join(folder, 'hsms'), before?.hsms),
    startVolumeHost(join(folder, 'volumes'), before?.volumes ?? '127.0.0.1:0'),
  ]);
  const key = join(folder, 'volumes', 'volume-host-key');
  const flags = before?.flags ?? [
    ...withHsmsAt(hsms),
    ...machinesFlag({ kind: 'volume-host', address: volumes.address, key }),
  ];
  deployment.hosts = { hsms: hsms.address, volumes: volumes.address, flags };
  return {
    flags,
    stop: async () => void (await Promise.all([hsms.stop(), volumes.stop('SIGTERM')])),
    kill: () => Promise.all([hsms.kill(), volumes.stop('SIGKILL')]),
  };
}

async function startProxy(targets: readonly string[], listen: string) {
  // Idle connections close before the nodes would close them, which would race with the next request.
  const agent = new Agent({ keepAlive: true, timeout: 1000 });
  let count = 0;
  const forward: RequestListener = (incoming, outgoing) => {
    const { method, url: path, rawHeaders: headers } = incoming;
    // Policies see the client's address.
    const localAddress = incoming.socket.remoteAddress;
    const upstream = request(targets[count++ % targets.length] ?? '', {
      method,
      path,
      headers,
      agent,
      localAddress,
    });
    upstream.on('error', () => outgoing.headersSent || outgoing.destroy());
    upstream.on('continue', () => outgoing.writeContinue());
    upstream.on('response', (reply) =>
      pipeline(reply, outgoing.writeHead(reply.statusCode ?? 502, reply.rawHeaders), () => undefined),
    );
    outgoing.on('close', () => outgoing.writableFinished || upstream.destroy());
    incoming.pipe(upstream);
  };
  const server = createServer({ maxHeaderSize: 1 << 20, keepAliveTimeout: 0 }, forward)
    .on('checkContinue', forward)
    .on('checkExpectation', forward);
  await once(server.listen(Number(listen.split(':')[1]), '127.0.0.1'), 'listening');
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.close().closeAllConnections();
      agent.destroy();
    },
  };
}
