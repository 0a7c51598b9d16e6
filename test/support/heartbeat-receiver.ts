/** A receiver of heartbeats on loopback, which reads them as Healthchecks or Uptime Kuma does. */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { waitFor } from './polling.ts';

interface Beat {
  readonly isUp: boolean;
  /** The kinds of problem in a failure. */
  readonly kinds: readonly string[];
  /** The method, the target, the headers and the body. */
  readonly raw: string;
}

export interface HeartbeatReceiver extends AsyncDisposable {
  readonly url: string;
  /** The secret part of `url`. */
  readonly token: string;
  /** A file with `url`, for the setting `heartbeat-url-file`. */
  readonly file: string;
  /** The variables that make `lockholm serve` call this receiver, with 200 ms in place of a minute. */
  readonly env: Readonly<Record<string, string>>;
  /** Every request so far, whatever the answer was. */
  readonly beats: readonly Beat[];
  answer: 'ok' | 'hang' | 'redirect' | 'fail';
  /** Waits for a beat that arrives after this call, and that `matches`. */
  next(matches?: (beat: Beat) => boolean): Promise<Beat>;
}

export async function startHeartbeatReceiver(
  style: 'healthchecks' | 'uptime-kuma' = 'healthchecks',
): Promise<HeartbeatReceiver> {
  const beats: Beat[] = [];
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return;
    beats.push(toBeat(request, body, style));
    if (receiver.answer === 'ok') response.end('OK');
    if (receiver.answer === 'fail') response.writeHead(500).end(`No check at ${request.url}`);
    if (receiver.answer === 'redirect') response.writeHead(307, { location: `${url}/moved` }).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const token = randomBytes(16).toString('hex');
  const path = style === 'healthchecks' ? token : `api/push/${token}?status=up&msg=OK&ping=`;
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`;
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-heartbeat-'));
  const file = join(folder, 'heartbeat-url');
  writeFileSync(file, `${url}\n`);
  const receiver: HeartbeatReceiver = {
    url,
    token,
    file,
    beats,
    env: {
      LOCKHOLM_HEARTBEAT_URL_FILE: file,
      NODE_OPTIONS: `--import ${new URL('./fast-heartbeat.ts', import.meta.url)}`,
    },
    answer: 'ok',
    next(matches = () => true) {
      const seen = beats.length;
      return waitFor('a heartbeat', () => beats.slice(seen).find(matches), { describe: () => beats.at(-1) });
    },
    async [Symbol.asyncDispose]() {
      server.close().closeAllConnections();
      await once(server, 'close');
      rmSync(folder, { recursive: true, force: true });
    },
  };
  return receiver;
}

function toBeat({ method, url = '', rawHeaders }: IncomingMessage, body: string, style: string): Beat {
  const { pathname, searchParams } = new URL(url, 'http://receiver');
  const isKuma = style === 'uptime-kuma';
  const isUp = isKuma ? (searchParams.get('status') ?? 'up') === 'up' : !pathname.endsWith('/fail');
  const message = isKuma ? (searchParams.get('msg') ?? '') : body;
  const raw = [`${method} ${url}`, ...rawHeaders, body].join('\n');
  return { isUp, kinds: isUp ? [] : message.split(', '), raw };
}
