/**
 * The floor for S3: plain files through node:http, plus the work that no implementation of SSE-S3 in Node can
 * leave out. An upload gets its MD5 and CRC-64, is encrypted with AES-GCM, and is synced. A download is
 * decrypted. There are no signatures, policies, index, audit log or threads, and a file has only one tag.
 */
import { createCipheriv, createDecipheriv, generateKeySync, randomBytes } from 'node:crypto';
import { mkdir, open } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { GCM_NONCE_SIZE } from '../src/base/crypto/gcm.ts';
import { assertDefined } from '../src/base/ids.ts';
import { release } from '../src/base/release-buffer.ts';
import { createBodyDigester } from '../src/s3/content/digests.ts';
import { CHUNK_SIZE } from '../src/s3/envelope/layout.ts';

const [port, folder = ''] = process.argv.slice(2);
const key = generateKeySync('aes', { length: 256 });
/** The number of bytes for each read and write of a file. */
const BATCH = 2 ** 20;
const idleBuffers: Buffer[] = [];
/** The nonce, tag and size of each file, by its path. */
const index = new Map<string, { nonce: Buffer; tag: Buffer; size: number }>();

async function put(request: IncomingMessage, path: string): Promise<void> {
  const nonce = randomBytes(GCM_NONCE_SIZE);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const digester = createBodyDigester({ md5: true, checksums: ['crc64nvme'] });
  await using file = await open(path, 'w');
  const batch: Buffer[] = [];
  const writeBatch = async (): Promise<void> => {
    await file.writev(batch);
    for (const piece of batch.splice(0)) release(piece);
  };
  let size = 0;
  for await (const piece of request as AsyncIterable<Buffer>) {
    size += piece.length;
    digester.update(piece);
    if (batch.push(cipher.update(piece)) > BATCH / CHUNK_SIZE) await writeBatch();
    release(piece);
  }
  cipher.final();
  digester.digests();
  await writeBatch();
  await file.datasync();
  index.set(path, { nonce, tag: cipher.getAuthTag(), size });
}

async function get(response: ServerResponse, path: string): Promise<void> {
  const { nonce, tag, size } = assertDefined(index.get(path), 'file');
  const decipher = createDecipheriv('aes-256-gcm', key, nonce).setAuthTag(tag);
  const buffer = idleBuffers.pop() ?? Buffer.allocUnsafeSlow(BATCH);
  await using file = await open(path);
  response.writeHead(200, { 'content-length': size });
  for (let position = 0; position < size; position += BATCH) {
    const { bytesRead } = await file.read(buffer, 0, BATCH, position);
    response.cork();
    for (let at = 0; at < bytesRead; at += CHUNK_SIZE) {
      const plaintext = decipher.update(buffer.subarray(at, Math.min(at + CHUNK_SIZE, bytesRead)));
      response.write(plaintext, (error) => error ?? release(plaintext));
    }
    response.uncork();
    if (position + BATCH < size) await new Promise((resolve) => response.write('', resolve));
    if (response.destroyed) return;
  }
  idleBuffers.push(buffer);
  decipher.final();
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { url = '/', method } = request;
  if (url === '/') return;
  const path = join(folder, url);
  if (method === 'GET') await get(response, path);
  else if (url.lastIndexOf('/') > 0) await put(request, path);
  else await mkdir(path);
}

const server = createServer((request, response) => {
  answer(request, response).then(
    () => response.end(),
    () => response.destroy(),
  );
});
server.listen(Number(port), '127.0.0.1');
process.on('SIGTERM', () => process.exit(0));
