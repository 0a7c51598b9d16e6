/** Builds the headers and bodies of HTTP responses. */
import type { Reply } from '../protocol.ts';
import type { PlainReply } from './http-replies.ts';

const REQUEST_ID = ['x-amzn-RequestId'];
const NO_CONTENT = 204;
const NOT_MODIFIED = 304;

/**
 * Returns alternating header names and values. `length` is in bytes, if known. `last` adds
 * `Connection: close`.
 */
export function answerHeaders(
  reply: Reply | PlainReply,
  requestId: string,
  length: number | undefined,
  last: boolean,
): string[] {
  const { status, contentType, headers: more, requestIdHeaders = REQUEST_ID } = reply;
  const headers: string[] = [];
  for (const name of requestIdHeaders) headers.push(name, requestId);
  if (contentType !== undefined) headers.push('Content-Type', contentType);
  if (more !== undefined) headers.push(...more.map(headerValue));
  // Content-Length must come after the reply's own headers. Node decodes a Content-Disposition that follows
  // Content-Length as UTF-8, and then refuses to write it.
  if (length !== undefined && status !== NO_CONTENT && status !== NOT_MODIFIED)
    headers.push('Content-Length', String(length));
  if ('allow' in reply) headers.push('Allow', reply.allow);
  if (last) headers.push('Connection', 'close');
  return headers;
}

const NOT_IN_HEADERS = /[^\t\x20-\x7e\x80-\xff]/g;

/**
 * Makes text valid in a header. Invalid text is sent as its UTF-8 bytes, with control characters replaced by
 * spaces. This is needed because user settings, such as the names of S3 rules, can contain any character.
 */
const headerValue = (text: string): string =>
  text.search(NOT_IN_HEADERS) === -1
    ? text
    : Buffer.from(text).toString('latin1').replace(NOT_IN_HEADERS, ' ');

/**
 * Returns the text of an answer and its encoding. Most bodies are ASCII, which Node writes fastest as latin1.
 */
export function answerBody(
  { body }: Reply,
  answered: Parameters<Exclude<Reply['body'], string>>[0],
): { readonly text: string; readonly length: number; readonly encoding: 'latin1' | 'utf8' } {
  const text = typeof body === 'string' ? body : body(answered);
  const length = Buffer.byteLength(text);
  return { text, length, encoding: length === text.length ? 'latin1' : 'utf8' };
}
