/** Builds the pipeline request for a body that is read into memory before its signature is checked. */
import { hash } from 'node:crypto';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Request } from '../pipeline.ts';
import type { AnsweredRequest, BufferedRoute, Protocol } from '../protocol.ts';

/** Returns the Content-Length in bytes, or undefined if the header is absent. */
export function announcedLength(head: HttpHead): number | undefined {
  const length = head.get('content-length');
  return length === undefined ? undefined : Number(length);
}

/** Builds a pipeline request with its payload hash. Decoding is deferred until after authentication. */
export const bufferedRequest = (
  { head, requestId }: AnsweredRequest,
  protocol: Protocol,
  route: BufferedRoute,
  body: Buffer,
): Request => ({
  head,
  requestId,
  protocol,
  route,
  payloadHash: route.payloadHash?.(head, body) ?? hash('sha256', body, 'hex'),
  bodyBytes: body.length,
  read: () => route.decode(head, body),
});
