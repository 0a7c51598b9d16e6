/** Builds the input for S3 operations that Lockholm calls itself, as if a client had sent the request. */
import { hash } from 'node:crypto';
import { HttpHead } from '@lockholm/base/net/http-head';
import { openPayload } from '@lockholm/platform/api/rest-xml/payload';
import type { S3Answer } from '../operation.ts';
import { operationTable } from '../operations/index.ts';
import { createRequest, parseRequestTarget } from '../operations/shared/request.ts';
import type { S3Input } from './authorization.ts';
import { findOperation } from './find-operation.ts';

/** The body of a response, if it has one. */
export type S3Document = Pick<S3Answer, 'xml' | 'json'>;

/**
 * Returns the operation's name and decoded input. `target` is the encoded path and query. Throws
 * ServiceError.
 */
export async function internalRequest(
  method: string,
  target: string,
  body: Buffer = Buffer.alloc(0),
  headers: Readonly<Record<string, string>> = {},
): Promise<{ readonly name: string; readonly input: S3Input }> {
  const own = {
    'content-length': String(body.length),
    'content-md5': hash('md5', body, 'base64'),
    'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
  };
  const head = new HttpHead(method, target, Object.entries({ ...own, ...headers }).flat(), '');
  const named = parseRequestTarget(head);
  const declaration = findOperation(operationTable, method, named, false);
  const chunks = (async function* () {
    yield body;
  })();
  const content =
    declaration.body === 'object'
      ? { payload: openPayload(head, chunks, body.length, () => undefined) }
      : { body };
  const request = createRequest(head, named, content);
  const { bucket, key } = request;
  const owner = head.get('x-amz-expected-bucket-owner');
  return {
    name: declaration.name,
    input: { bucket, key, owner, request, customerKeys: {}, input: await declaration.decode(request) },
  };
}
