/**
 * The only way from the commands under trial to AWS.
 *
 * Those commands have never met AWS, so their own care must not be what protects the account. They get a
 * made-up access key, and this gate as their HTTPS proxy. The gate ends TLS with a temporary authority, and
 * signs a request with the real credentials only if it reads settings. A command that goes round the gate has
 * no key that AWS accepts. The commands still use AWS's host names, and so run as they would for a user.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { createSecureContext, type SecureContext, TLSSocket } from 'node:tls';
import { HttpRequest } from '@smithy/core/protocols';
import type { NodeHttpHandler } from '@smithy/node-http-handler';
import aws4 from 'aws4';
import { errorName } from '../../../src/aws-clients/error-name.ts';
import { authorityPath } from '../../../src/operator/tls/authority-files.ts';
import { openTestAuthority } from '../../../test/support/test-authority.ts';
import { type AwsRequest, evaluateRequest, type OwnContent } from './reads.ts';

export interface Upstream {
  credentials(): Promise<Parameters<typeof aws4.sign>[1]>;
  readonly handler: NodeHttpHandler;
  /** A server that receives all requests in the place of AWS. */
  readonly standIn: URL | undefined;
}

interface Reply {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Buffer | string;
}

export type Gate = Awaited<ReturnType<typeof startGate>>;

const AWS_HOST = /\.(?:amazonaws\.(?:com|com\.cn|eu)|api\.aws)$/;
const SCOPE = /Credential=(\w+)\/\d{8}\/([a-z0-9-]+)\/([a-z0-9-]+)\/aws4_request/;
/** These headers belong to the connection or to the made-up signature. */
const DROPPED = ['authorization', 'connection', 'transfer-encoding', 'x-amz-date', 'x-amz-security-token'];
const REFUSAL = { status: 403, headers: { 'x-amzn-errortype': 'RefusedByGate' }, body: '' };

/** Returns the code if it has only letters and dots, and so cannot be an id or an ARN. */
export const publicCode = (code = ''): string => (/^[A-Za-z.]{1,64}$/.test(code) ? code : 'another error');

function errorCodeOf({ headers, body }: Reply): string {
  const [, inXml, inJson] = /<Code>([^<]*)<|"__type": ?"([^"]*)"/.exec(`${body}`) ?? [];
  return publicCode(
    `${headers['x-amzn-errortype'] ?? inXml ?? inJson ?? ''}`.split(':')[0]?.split('#').at(-1),
  );
}

async function forward(request: AwsRequest, incoming: IncomingMessage, upstream: Upstream): Promise<Reply> {
  const { service, region, method, url, body } = request;
  const kept = Object.entries(incoming.headers).filter(([name]) => !DROPPED.includes(name));
  const { path = '', headers = {} } = aws4.sign(
    {
      ...{ service, region, method, host: url.host, path: url.pathname + url.search },
      headers: Object.fromEntries(kept.map(([name, value]) => [name, `${value}`])),
      ...(body.length > 0 && { body }),
    },
    await upstream.credentials(),
  );
  const { protocol, hostname, port } = upstream.standIn ?? url;
  const { response } = await upstream.handler.handle(
    new HttpRequest({
      ...{ protocol, hostname, ...(port && { port: Number(port) }), method, path, body },
      headers: Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, `${value}`])),
    }),
  );
  return { status: response.statusCode, headers: response.headers, body: await buffer(response.body) };
}

/** Starts the gate on loopback. It keeps its authority in `folder`, and passes at most `maxRequests`. */
export async function startGate(folder: string, maxRequests: number, upstream: Upstream) {
  const authority = await openTestAuthority(folder);
  // Other users of the machine can reach the port, but do not know this id.
  const accessKeyId = `TRIAL${randomBytes(16).toString('hex')}`;
  const [answered, failed, refused] = [new Set<string>(), new Set<string>(), new Set<string>()];
  let own: OwnContent | undefined;
  let sent = 0;

  async function answer(incoming: IncomingMessage): Promise<Reply> {
    const { method = '', headers } = incoming;
    const [, id, region = '', service = ''] = SCOPE.exec(headers.authorization ?? '') ?? [];
    if (id !== accessKeyId) return REFUSAL;
    const url = new URL(`https://${headers.host}${incoming.url}`);
    const target = headers['x-amz-target']?.toString();
    const request = { service, region, method, url, target, body: await buffer(incoming) };
    const { call, isAllowed } = evaluateRequest(request, own);
    const refuse = (reason: string) => refused.add(reason) && REFUSAL;
    if (!AWS_HOST.test(url.hostname)) return refuse(`${call}, to a host outside AWS`);
    if (!isAllowed) return refuse(call);
    if (++sent > maxRequests) return refuse(`all requests after the first ${maxRequests}`);
    const reply = await forward(request, incoming, upstream).catch((error: unknown) => {
      failed.add(`${call} ${publicCode(errorName(error))}`);
      throw error;
    });
    // A 404 says that the account lacks some setting, which is not for the public.
    if (reply.status < 300 || reply.status === 404) answered.add(call);
    else failed.add(`${call} ${reply.status} ${errorCodeOf(reply)}`);
    return reply;
  }

  const server = createServer((incoming, response) =>
    answer(incoming).then(
      ({ status, headers, body }) => response.writeHead(status, headers).end(body),
      () => response.destroy(),
    ),
  );
  const contexts = new Map<string, SecureContext>();
  server.on('connect', ({ url = '' }: IncomingMessage, socket: Socket) => {
    const secureContext = contexts.getOrInsertComputed(url.split(':')[0] ?? '', (host) =>
      createSecureContext(authority.issue([host])),
    );
    socket.on('error', () => socket.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
    server.emit('connection', new TLSSocket(socket, { isServer: true, secureContext }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  return {
    credentials: { accessKeyId, secretAccessKey: 'made-up' },
    environment: { HTTPS_PROXY: `http://127.0.0.1:${port}`, AWS_CA_BUNDLE: authorityPath(folder) },
    /** The names of the calls, by their outcome. They have no data of the account. */
    ...{ answered, failed, refused },
    admit(content: OwnContent): void {
      own = content;
    },
    [Symbol.dispose](): void {
      server.close().closeAllConnections();
      upstream.handler.destroy();
    },
  };
}
