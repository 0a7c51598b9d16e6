/**
 * `lockholm hsm pkcs11`: runs the PKCS#11 bridge (../../pkcs11-bridge/), through which applications use an
 * HSM cluster as a PKCS#11 token. The bridge listens on a Unix socket, on a socket from systemd, or on
 * standard input.
 */

import { once } from 'node:events';
import { globSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { addressText } from '@lockholm/base/net/address';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { type Command, Option } from 'commander';
import { chooseSocketPath, listenPrivately } from '../../client/local-socket.ts';
import { callOperatorIfRunning } from '../../client/operator-client.ts';
import { connectToHsm, isTemporary, withAnyHsm } from '../../hsm-client/connect.ts';
import { openReaderFor } from '../../hsm-client/login.ts';
import { addHsmOptions, type Selection, targetsOf } from '../../hsm-client/selection.ts';
import { serveApplication } from '../../pkcs11-bridge/bridge.ts';
import { BridgedCluster } from '../../pkcs11-bridge/cluster.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';

/** The maximum number of concurrent applications. Each needs a login, and an HSM allows 900 logins. */
const MAX_APPLICATIONS = 900;
const LOG_RATE = { burst: 100, perSecond: 1 };
const RETRY_MS = 1000;
/** The first socket that systemd passes to a service (sd_listen_fds(3)). */
const ACTIVATED_FD = 3;
const MODULE = 'p11-kit-client.so';
const MODULE_FOLDERS = ['/usr/{local/,}lib{/*-linux-*,64,}/pkcs11', '/opt/homebrew/lib/pkcs11'];

const defineCommand = (hsm: Command) =>
  addHsmOptions(
    hsm
      .command('pkcs11')
      .summary('Make the cluster available to PKCS#11 applications')
      .description(
        `Make the cluster available to PKCS#11 applications. Applications connect through the module ${MODULE}. See docs/kms/pkcs11.md.`,
      )
      .option('--socket <path>', 'where to create the socket (default: in a private folder)')
      .option('--socket-owner <user>', 'the user who owns the socket given with --socket (default: you)')
      .option('--socket-group <group>', 'a group whose members may also use the socket')
      .addOption(
        new Option('--stdio', 'serve one application on standard input and output').conflicts([
          'socket',
          'json',
        ]),
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerPkcs11(hsm: Command): void {
  defineCommand(hsm).action(async (options) => {
    if ((options.socketOwner ?? options.socketGroup) !== undefined && options.socket === undefined)
      throw new Failure(
        '--socket-owner and --socket-group need --socket, because the default folder is private.',
        EXIT_USAGE,
      );
    // Applications send their passwords through this process.
    await openReaderFor(options);
    // With `--stdio`, do not wait for the HSMs. The bridge then serves one application, which should get an
    // error rather than hang.
    const cluster = await (options.stdio ? openCluster(options) : waitForCluster(options));
    if (options.stdio) await serveApplication(cluster, process.stdin, process.stdout);
    else await serveSocket(cluster, options);
  });
}

/**
 * Waits while the HSMs are down or locked, as after a reboot, or their certificates have expired. Rejects
 * with a Failure for any other cause.
 */
async function waitForCluster(given: Selection): Promise<BridgedCluster> {
  let reported = '';
  for (;;) {
    const wasDown = await isServerDown(given);
    try {
      return await openCluster(given);
    } catch (error) {
      if (!(error instanceof Failure && (wasDown || isTemporary(error)))) throw error;
      if (error.message !== reported) printNotice(`lockholm: waiting for an HSM. ${error.message}`);
      reported = error.message;
      await delay(RETRY_MS);
    }
  }
}

/** Whether the HSMs' addresses must be fetched from the local server, and that server is not running. */
const isServerDown = async ({ hsm, clusterId, data }: Selection): Promise<boolean> =>
  hsm === undefined &&
  clusterId !== undefined &&
  (await callOperatorIfRunning(data, 'ListHsmClusters', {})) === undefined;

/**
 * Connects to the cluster, and rejects with a Failure unless an HSM is usable now. From then on, every HSM
 * must have the same cluster ID as that first HSM.
 */
async function openCluster(given: Selection): Promise<BridgedCluster> {
  const id = await withAnyHsm(given, async ({ connection }) => connection.peer.clusterId);
  const selection = { ...given, clusterId: id };
  let targets = await targetsOf(selection);
  const log = new TokenBucket(LOG_RATE);
  return new BridgedCluster({
    id,
    async members() {
      // Refresh the addresses, because HSMs may have been replaced. While the server is down, keep the last
      // list.
      targets = await targetsOf(selection).catch(() => targets);
      return targets.map((target) => ({
        address: addressText(target.address),
        connect: async () => (await connectToHsm(target, selection, false)).connection,
      }));
    },
    report(line) {
      if (log.take(performance.now())) printNotice(`lockholm: ${line}`);
    },
  });
}

async function serveSocket(cluster: BridgedCluster, options: Options): Promise<void> {
  const clients = new Set<Socket>();
  const server = createServer((client) => {
    clients.add(client);
    void serveApplication(cluster, client, client).finally(() => clients.delete(client));
  });
  server.maxConnections = MAX_APPLICATIONS;
  const stopped = Promise.race(['SIGINT', 'SIGTERM'].map((signal) => once(process, signal)));
  const { LISTEN_PID, LISTEN_FDS } = process.env;
  if (LISTEN_PID === String(process.pid) && LISTEN_FDS === '1' && options.socket === undefined) {
    await once(server.listen({ fd: ACTIVATED_FD }), 'listening');
    printNotice(`lockholm: ${cluster.id} is served on the socket from systemd.`);
  } else await createSocket(server, cluster, options, clients);
  await stopped;
  server.close();
  for (const client of clients) client.destroy();
}

async function createSocket(
  server: Server,
  { id }: BridgedCluster,
  options: Options,
  clients: ReadonlySet<Socket>,
): Promise<void> {
  const path = await chooseSocketPath(id, options.socket);
  await listenPrivately(server, path, { owner: options.socketOwner, group: options.socketGroup });
  // Disconnect the clients that connected before the socket's group was set. Until then, the socket was
  // accessible to this process's group.
  if (options.socketGroup !== undefined) for (const client of clients) client.destroy();
  const address = `unix:path=${path.split('/').map(encodeURIComponent).join('/')}`;
  const [module] = globSync(MODULE_FOLDERS.map((folder) => `${folder}/${MODULE}`));
  if (options.json) printJson({ ClusterId: id, Socket: path, Address: address, Module: module });
  else print(instructions(id, address, module));
}

const instructions = (id: string, address: string, module: string | undefined): string =>
  `${id} is served as a PKCS#11 token. Keep this command running while applications use it.
${module === undefined ? `${MODULE} was not found. Install p11-kit (Debian: p11-kit-modules).\n` : ''}
Give applications this environment:
  export P11_KIT_SERVER_ADDRESS=${quoteForShell(address)}
  export PKCS11_MODULE_PATH=${quoteForShell(module ?? `/path/to/${MODULE}`)}

The PIN is USER:PASSWORD of a crypto user. To list the user's keys:
  pkcs11-tool --module "$PKCS11_MODULE_PATH" --login --list-objects

OpenSSL and nginx name a key by a URI:
  pkcs11:token=${id};object=LABEL;type=private`;
