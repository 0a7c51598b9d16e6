/**
 * The yardstick for S3: a node:http server that only stores request bodies as files, and optionally syncs
 * them. With TLS_CERT and TLS_KEY, which name files, it speaks TLS.
 */
import { createReadStream, createWriteStream, readFileSync } from 'node:fs';
import { mkdir, stat } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';

const [port, folder = '', sync] = process.argv.slice(2);

const put = async (request: IncomingMessage, response: ServerResponse, path: string) => {
  const source = request.headers['x-amz-copy-source'];
  const content = source === undefined ? request : createReadStream(join(folder, String(source)));
  await pipeline(content, createWriteStream(path, { flush: sync === 'sync' }));
  response.writeHead(200, { 'content-length': 0 }).end();
};

const get = async (response: ServerResponse, path: string) => {
  const { size } = await stat(path);
  response.writeHead(200, { 'content-length': size });
  await pipeline(createReadStream(path), response);
};

const answer = async (request: IncomingMessage, response: ServerResponse) => {
  const { url = '/', method } = request;
  const path = join(folder, url);
  if (url === '/') response.writeHead(200, { 'content-length': 0 }).end();
  else if (method === 'GET') await get(response, path);
  else if (url.lastIndexOf('/') > 0) await put(request, response, path);
  else {
    await mkdir(path);
    response.writeHead(200, { 'content-length': 0 }).end();
  }
};

const listener = (request: IncomingMessage, response: ServerResponse) => {
  answer(request, response).catch(() => response.destroy());
};
const { TLS_CERT, TLS_KEY = '' } = process.env;
const server = TLS_CERT
  ? createTlsServer({ cert: readFileSync(TLS_CERT), key: readFileSync(TLS_KEY) }, listener)
  : createServer(listener);
server.listen(Number(port), '127.0.0.1');
process.on('SIGTERM', () => process.exit(0));
