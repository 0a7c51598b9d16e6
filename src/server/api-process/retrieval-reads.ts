/**
 * The API process's part of `lockholm backup retrieve`. That command restores a private copy of the server,
 * and copies objects out of it. This file serves S3 read requests on a Unix socket in the copy's data folder.
 * The socket needs no authentication: only the server's user and root can enter its folder, and they can use
 * the operator's socket too.
 */

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { emptyRecord } from '@lockholm/base/aws/call-record';
import { randomUUID } from '@lockholm/base/crypto/random';
import { ServiceError } from '@lockholm/base/errors';
import { assertDefined, HOME_REGION, OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import { HttpHead } from '@lockholm/base/net/http-head';
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import { isDestroyedMaterial, kmsService, LegalOrderKeys } from '@lockholm/kms';
import { callerOf } from '@lockholm/operator/orders/events';
import { dataKeysOf } from '@lockholm/operator/orders/read-item';
import type { ReplyStream } from '@lockholm/platform/api/protocol';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { writeXml } from '@lockholm/platform/api/rest-xml/xml';
import { restoredReads, type S3Answer, type S3Call, s3Service } from '@lockholm/s3';
import { RETRIEVAL_SOCKET } from '../startup/ipc.ts';
import { ownerOf } from './drill-reads.ts';
import type { ServingApiProcess } from './stages.ts';

/** Calls `onListening`, and serves until the process ends. */
export async function serveReads(apiProcess: ServingApiProcess, onListening: () => void): Promise<void> {
  // Reuse the code that decrypts data keys for legal orders, which works without a tenant's credentials.
  const keys = new LegalOrderKeys(await apiProcess.host.use(kmsService), apiProcess.clock);
  const read = restoredReads((await apiProcess.host.use(s3Service)).s3, {
    dataKeys: dataKeysOf(async (given) => (await keys.decrypt(ownerOf(given.KeyId), given)).plaintext),
    async findObstacle(keyArn, materialId) {
      const obstacle = await keys.obstacle(ownerOf(keyArn), keyArn, materialId);
      return obstacle && (isDestroyedMaterial(obstacle) ? 'destroyed' : 'in-key-store');
    },
    time: assertDefined(apiProcess.restore, 'restore').time,
    call: readingCall(apiProcess.clock.now()),
  });
  const server = createServer({ keepAliveTimeout: 0 }, ({ method = '', url = '', rawHeaders }, response) => {
    read(new HttpHead(method, url, rawHeaders, ''))
      .catch(answerOfError)
      .then((answer) => send(answer, response))
      .catch(() => response.destroy());
  });
  // Listen on a relative path, because the absolute path could be too long for a socket.
  process.chdir(apiProcess.settings.data);
  server.listen(RETRIEVAL_SOCKET, onListening);
  await once(server, 'close');
}

/** Returns a placeholder for the API call that S3's code expects. It cannot commit. */
function readingCall(time: number): S3Call {
  const commit = () => Promise.reject(new TypeError('a retrieval only reads its copy'));
  return {
    requestId: '',
    eventId: '',
    time,
    service: 's3',
    operation: 'GetObject',
    account: OPERATOR_ACCOUNT,
    region: HOME_REGION,
    caller: callerOf('retrieval'),
    sourceIp: '',
    userAgent: '',
    tlsVersion: undefined,
    record: emptyRecord(),
    budget: new StepBudget(),
    commit,
    commitStep: commit,
  };
}

/**
 * Converts an error to a response. Nothing changes in the copy, so a server fault means damage, and a retry
 * would not help.
 */
function answerOfError(error: unknown): S3Answer {
  const isRefusal = error instanceof ServiceError && error.fault === 'client';
  return {
    status: isRefusal && error instanceof RestXmlError ? error.status : 409,
    xml: ['Error', { Code: isRefusal ? error.code : 'Damaged' }],
  };
}

async function send({ status = 200, headers = [], xml, json, stream }: S3Answer, response: ServerResponse) {
  // The client requires a header of S3 as evidence that the reply comes from the store.
  const requestId = ['x-amz-request-id', randomUUID()];
  if (stream === undefined)
    return void response.writeHead(status, requestId).end(xml ? writeXml(...xml) : json);
  try {
    response.writeHead(status, [...requestId, ...headers, 'Content-Length', String(stream.length)]);
    await pipeline(chunksOf(stream), response);
  } finally {
    await stream.close();
  }
}

async function* chunksOf({ chunks }: ReplyStream): AsyncGenerator<Buffer> {
  if (Symbol.asyncIterator in chunks) for await (const batch of chunks) yield* batch;
  else yield* chunks;
}
