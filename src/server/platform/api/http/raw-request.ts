/**
 * Parses a request that arrived in a single chunk, as nearly all AWS JSON calls do, at a fraction of the cost
 * of node:http. It accepts only the simplest form of HTTP/1.1 (RFC 9112), because chunked bodies, upgrades
 * and timeouts are where HTTP servers have had vulnerabilities. It never rejects a request: anything else is
 * left to node:http, so the two cannot disagree about what a request is.
 */
import { HttpHead } from '../../../../base/net/http-head.ts';

export interface RawRequest {
  readonly head: HttpHead;
  /** A view of the chunk, not a copy. */
  readonly body: Buffer;
}

const START = 'POST / HTTP/1.1\r\n';
const HEAD_END = '\r\n\r\n';
/** ASCII header lines, with no white space around names and no line folding. */
const FIELDS = /^(?:[A-Za-z0-9_-]+:[\t\x20-\x7e]*\r\n)+$/;
const LENGTH = /^[0-9]{1,8}$/;
/** Headers that change the message framing or the state of the connection. */
const notPlain: ReadonlySet<string> = new Set([
  'transfer-encoding',
  'expect',
  'upgrade',
  'te',
  'trailer',
  'keep-alive',
  'proxy-connection',
]);

/** Returns undefined unless the chunk is exactly one simple `POST /` whose head fits into `headBytes`. */
export function readRawRequest(
  chunk: Buffer,
  sourceIp: string,
  headBytes: number,
  tlsVersion?: string | undefined,
): RawRequest | undefined {
  const text = chunk.toString('latin1', 0, Math.min(chunk.length, headBytes));
  const end = text.startsWith(START) ? text.indexOf(HEAD_END) : -1;
  if (end === -1) return undefined;
  const fields = text.slice(START.length, end + 2);
  if (!FIELDS.test(fields)) return undefined;
  const head = new HttpHead('POST', '/', linesOf(fields), sourceIp, tlsVersion);
  const bodyAt = end + HEAD_END.length;
  return isPlain(head) && lengthOf(head) === chunk.length - bodyAt
    ? { head, body: chunk.subarray(bodyAt) }
    : undefined;
}

/** Returns alternating header names and values. */
function linesOf(fields: string): readonly string[] {
  const lines: string[] = [];
  for (let at = 0; at < fields.length; ) {
    const colon = fields.indexOf(':', at);
    const end = fields.indexOf('\r', colon);
    lines.push(fields.slice(at, colon), fields.slice(colon + 1, end).trim());
    at = end + 2;
  }
  return lines;
}

function isPlain(head: HttpHead): boolean {
  const connection = head.get('connection');
  if (connection !== undefined && connection.toLowerCase() !== 'keep-alive') return false;
  if (head.get('host') === undefined || head.repeats('host') || head.repeats('connection')) return false;
  return !head.names.some((name) => notPlain.has(name));
}

function lengthOf(head: HttpHead): number | undefined {
  const length = head.get('content-length');
  return length === undefined || !LENGTH.test(length) || head.repeats('content-length')
    ? undefined
    : Number(length);
}
