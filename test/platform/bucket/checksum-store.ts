/** A stand-in for S3 stores that verify only some checksums, or that obstruct the probe of checksums. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { crc32 } from 'node:zlib';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import type { Checksum } from '../../../src/platform/bucket/payload.ts';
import { isChecksumProbe } from '../../support/faulty-proxy.ts';
import { certificateFor } from '../../support/xks-proxy.ts';
import { temporaryFolder } from '../audit/sample.ts';

const CRC32 = 'x-amz-checksum-crc32';

export type Reply = readonly [status: number, body: string];

export const errorDocument = (code: string): string => `<Error><Code>${code}</Code></Error>`;

export interface Behaviour {
  /** The checksums that the store verifies for objects, and for parts. */
  readonly objects: readonly Checksum[];
  readonly parts: readonly Checksum[];
  readonly hasTls?: boolean;
  /** The reply to a wrong checksum. */
  readonly mismatch?: Reply;
  /** Answers a request in place of the store. */
  readonly intercept?: (request: IncomingMessage) => Reply | 'stall' | false;
}

export const both = (...checksums: Checksum[]) => ({ objects: checksums, parts: checksums });

export const forbidProbe = (request: IncomingMessage) =>
  isChecksumProbe(request) && ([403, errorDocument('AccessDenied')] as const);

/** Returns the checksums that a request has, and whether each matches the body. */
function checksumsOf({ headers }: IncomingMessage, body: Buffer): Map<Checksum, boolean> {
  const { [CRC32]: crc, 'content-md5': md5, 'x-amz-content-sha256': sha256 } = headers;
  const found = new Map<Checksum, boolean>();
  if (crc) found.set('crc32', Buffer.from(String(crc), 'base64').readUInt32BE() === crc32(body));
  if (md5) found.set('md5', md5 === hash('md5', body, 'base64'));
  if (sha256 !== 'UNSIGNED-PAYLOAD') found.set('sha256', sha256 === hash('sha256', body));
  return found;
}

/** Starts a versioned store. `kept` has its versions, delete markers and multipart uploads. */
export async function startChecksumStore(t: TestContext, behaviour: Behaviour) {
  const { mismatch = [400, errorDocument('BadDigest')], intercept, hasTls } = behaviour;
  const kept = new Set<string>();
  /** The checksums of each upload that was not part of a probe. */
  const sent: string[] = [];
  /** The keys of the multipart uploads that have declared CRC32, and the CRC32 of each part by its URL. */
  const [declared, partCrcs] = [new Set<string>(), new Map<string | undefined, string>()];
  /** As in S3, a part may have an undeclared CRC32, but a completion that omits a part's CRC32 fails. */
  function complete(body: Buffer, key: string): Reply {
    const crcs = [...partCrcs].flatMap(([url, crc]) => (url?.startsWith(`${key}?`) ? crc : []));
    const isValid = crcs.every((crc) => declared.has(key) && body.includes(`<ChecksumCRC32>${crc}<`));
    return isValid ? [200, '<CompleteMultipartUploadResult/>'] : [400, errorDocument('InvalidPart')];
  }
  function put(request: IncomingMessage, body: Buffer, key: string, isPart: boolean): Reply {
    const found = checksumsOf(request, body);
    if (!isChecksumProbe(request)) sent.push([...found.keys()].join(' '));
    if (behaviour[isPart ? 'parts' : 'objects'].some((each) => found.get(each) === false)) return mismatch;
    if (isPart && declared.has(key) && !found.has('crc32')) return [400, errorDocument('InvalidRequest')];
    if (!isPart) kept.add(key);
    else if (found.has('crc32')) partCrcs.set(request.url, String(request.headers[CRC32]));
    return [200, ''];
  }
  function answer(request: IncomingMessage, body: Buffer): Reply {
    const { pathname: key, searchParams: query } = new URL(request.url ?? '', 'http://store');
    if (request.method === 'PUT') return put(request, body, key, query.has('uploadId'));
    if (query.has('list-type')) return [200, '<ListBucketResult/>'];
    if (request.method === 'POST' && query.has('uploadId')) return complete(body, key);
    if (request.method === 'POST') {
      if (request.headers['x-amz-checksum-algorithm'] === 'CRC32') declared.add(key);
      else declared.delete(key);
      kept.add(`upload ${key}`);
      return [200, '<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>'];
    }
    if (request.method !== 'DELETE') return kept.has(key) ? [200, ''] : [404, errorDocument('NoSuchKey')];
    if (query.has('uploadId')) kept.delete(`upload ${key}`);
    else if (query.has('versionId')) kept.delete(key);
    else kept.add(`marker ${key}`);
    return [204, ''];
  }
  async function receive(request: IncomingMessage, reply: ServerResponse): Promise<void> {
    const body = await buffer(request);
    const result = intercept?.(request) || answer(request, body);
    if (result === 'stall') return;
    const crc = request.headers[CRC32];
    if (crc && [...behaviour.objects, ...behaviour.parts].includes('crc32')) reply.setHeader(CRC32, crc);
    reply.writeHead(result[0], { ETag: 'a', 'x-amz-version-id': 'v' }).end(result[1]);
  }
  const folder = await temporaryFolder(t);
  const [ca, credentials] = [join(folder, 'ca.pem'), join(folder, 'credentials')];
  const certificate = certificateFor('127.0.0.1');
  writeFileSync(ca, certificate.cert);
  writeFileSync(credentials, '[default]\naws_access_key_id = id\naws_secret_access_key = secret\n');
  const server = hasTls ? createTlsServer(certificate, receive) : createServer(receive);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const endpoint = `${hasTls ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const settings = { url: 's3://bucket/p', endpoint, proxies: NO_PROXIES, ca, credentials };
  return { settings, kept, sent };
}
