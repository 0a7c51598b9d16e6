/**
 * Serialises a whole HTTP response to one string, for the fast path that bypasses node:http
 * (raw-connection.ts). It includes the headers that node:http would add.
 */
import { STATUS_CODES } from 'node:http';
import type { AnsweredRequest, Reply } from '../protocol.ts';
import { answerBody, answerHeaders } from './response-headers.ts';

const SECOND_MS = 1000;

export interface RawAnswer {
  readonly text: string;
  readonly encoding: 'latin1' | 'utf8';
  /** Whether the connection closes after this response. */
  readonly last: boolean;
}

/**
 * Formats a reply, which MUST NOT have a stream. Unless `last` is set, it advertises a keep-alive of
 * `keepAliveMs`.
 */
export function formatRawAnswer(
  reply: Reply,
  answered: AnsweredRequest,
  last: boolean,
  keepAliveMs: number,
): RawAnswer {
  const { text, length, encoding } = answerBody(reply, answered);
  const headers = answerHeaders(reply, answered.requestId, length, last);
  let head = `HTTP/1.1 ${reply.status} ${STATUS_CODES[reply.status]}\r\n`;
  for (let i = 0; i < headers.length; i += 2) head += `${headers[i]}: ${headers[i + 1]}\r\n`;
  const kept = last ? '' : `Connection: keep-alive\r\nKeep-Alive: timeout=${keepAliveMs / SECOND_MS}\r\n`;
  return { text: `${head}Date: ${date()}\r\n${kept}\r\n${text}`, encoding, last };
}

/** Cache the text of the Date header (`shown`) for the current second. */
let shownSecond = 0;
let shown = '';
function date(): string {
  const now = Date.now();
  const second = Math.floor(now / SECOND_MS);
  if (second !== shownSecond) {
    shownSecond = second;
    shown = new Date(now).toUTCString();
  }
  return shown;
}
