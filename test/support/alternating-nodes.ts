/** Two nodes behind a proxy that sends each request to the other one. To a test, they look like one server. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, createServer, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import { configSection, credentialsSection } from '../../src/operator/aws-files.ts';
import { startNodes } from './nodes.ts';
import { createDatabase } from './postgres.ts';
import type { ServerOptions, TestServer } from './server.ts';

/** Creates a database on the server of `url`. The data folder and the process are those of the first node. */
export async function startAlternatingNodes(url: string, options: ServerOptions): Promise<TestServer> {
  const { nodes, credentials, stop } = await startNodes(await createDatabase(url), 2, options);
  const [first] = nodes as [TestServer];
  const proxy = await startProxy(nodes.map(({ endpoint }) => endpoint));
  writeFileSync(first.credentialsFile, credentialsSection('default', credentials), { mode: 0o600 });
  writeFileSync(first.configFile, configSection('default', proxy.endpoint, 'us-east-1'), { mode: 0o600 });
  return {
    ...first,
    endpoint: proxy.endpoint,
    logged: () => nodes.map((node) => node.logged()).join(''),
    async stop() {
      proxy.close();
      await stop();
      return first.stop();
    },
    kill: async () => void (await Promise.all(nodes.map((node) => node.kill()))),
  };
}

async function startProxy(targets: readonly string[]) {
  // Idle connections close before the nodes would close them, which would race with the next request.
  const agent = new Agent({ keepAlive: true, timeout: 1000 });
  let count = 0;
  const forward: RequestListener = (incoming, outgoing) => {
    const { method, url: path, rawHeaders: headers } = incoming;
    const upstream = request(targets[count++ % targets.length] ?? '', { method, path, headers, agent });
    upstream.on('error', () => outgoing.headersSent || outgoing.destroy());
    upstream.on('continue', () => outgoing.writeContinue());
    upstream.on('response', (reply) =>
      pipeline(reply, outgoing.writeHead(reply.statusCode ?? 502, reply.rawHeaders), () => undefined),
    );
    outgoing.on('close', () => outgoing.writableFinished || upstream.destroy());
    incoming.pipe(upstream);
  };
  const server = createServer({ maxHeaderSize: 1 << 20, keepAliveTimeout: 0 }, forward).on(
    'checkContinue',
    forward,
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.close().closeAllConnections();
      agent.destroy();
    },
  };
}
