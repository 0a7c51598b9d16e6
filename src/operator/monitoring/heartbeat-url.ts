/**
 * Reports a result to a *heartbeat URL*, in the form that Healthchecks or Uptime Kuma expects.
 *
 * Whoever knows the URL can report a dead machine as healthy. So no error of this file contains any part of
 * the URL, and none has a cause, which could.
 */
import { CodedError } from '@lockholm/base/errors';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import { asConnectionError, type ConnectionErrorCode } from '@lockholm/base/net/connection-error';
import { createFetch } from '@lockholm/base/net/fetch';
import type { Proxies } from '@lockholm/base/net/proxy';

/** A heartbeat was not delivered. The message is a clause. */
export class HeartbeatError extends CodedError<'unreadable' | 'invalid' | 'unreachable' | 'refused'> {}

const TIMEOUT_MS = 10_000;
const MAX_REPLY_BYTES = 64 * 1024;

/** Matches the path of a push monitor of Uptime Kuma. Every other URL is called like one of Healthchecks. */
const UPTIME_KUMA_PATH = /\/api\/push\/[^/]+\/?$/;

const CONNECTION_PROBLEMS: Readonly<Record<ConnectionErrorCode, string>> = {
  EUNTRUSTED: 'no trusted CA has signed the receiver’s certificate',
  ECERTIFICATE: 'the receiver’s certificate is not valid',
  EPROXY: 'the proxy did not connect to the receiver',
  ETIMEDOUT: 'the receiver did not answer in time',
  ETOOLARGE: 'the receiver’s response is too large',
  EUNLISTED: 'the receiver’s host is not allowed',
  EUNREACHABLE: 'the receiver cannot be reached',
};

/** Validates a heartbeat URL. Throws HeartbeatError. */
export function toHeartbeatUrl(text: string): URL {
  // The URL parser drops line breaks, and would join two URLs into one.
  const url = /\s/.test(text.trim()) ? null : URL.parse(text.trim());
  if (url === null || !['http:', 'https:'].includes(url.protocol) || url.username || url.password)
    throw new HeartbeatError(
      'invalid',
      'the heartbeat needs one http or https URL, without a user name or password',
    );
  return url;
}

/** Reads the file of the setting `heartbeat-url-file`. Rejects with HeartbeatError. */
export async function readHeartbeatUrl(file: string): Promise<URL> {
  const text = await readCredentialFile(file).catch((error: NodeJS.ErrnoException) => {
    throw new HeartbeatError('unreadable', `${file} cannot be read (${error.code})`);
  });
  return toHeartbeatUrl(text);
}

/**
 * Reports success if `kinds` is empty, and otherwise a failure. It follows no redirect. Rejects with
 * HeartbeatError.
 *
 * @param kinds The kinds of problem. They leave the company, so they MUST come from a fixed set.
 */
export async function sendHeartbeat(
  url: URL,
  kinds: readonly string[],
  proxies: Proxies,
  signal?: AbortSignal,
): Promise<void> {
  const call = createFetch(
    { hosts: 'configured', proxies, trust: 'system' },
    { timeoutMs: TIMEOUT_MS, maxBytes: MAX_REPLY_BYTES },
  );
  const { target, init } = buildRequest(url, kinds);
  const { ok, status } = await call(target.href, { ...init, signal: signal ?? null }).catch(
    (error: unknown) => {
      throw new HeartbeatError('unreachable', CONNECTION_PROBLEMS[asConnectionError(error).code]);
    },
  );
  if (!ok) throw new HeartbeatError('refused', `the receiver answered with status ${status}`);
}

function buildRequest(url: URL, kinds: readonly string[]): { target: URL; init: RequestInit } {
  const target = new URL(url);
  const hasFailed = kinds.length > 0;
  const message = hasFailed ? kinds.join(', ') : 'OK';
  if (UPTIME_KUMA_PATH.test(url.pathname)) {
    // The URL that Uptime Kuma shows already has `status=up`, and its older versions accept only GET.
    target.searchParams.set('status', hasFailed ? 'down' : 'up');
    target.searchParams.set('msg', message);
    return { target, init: { method: 'GET' } };
  }
  if (hasFailed) target.pathname = `${url.pathname.replace(/\/$/, '')}/fail`;
  return { target, init: { method: 'POST', body: message } };
}
