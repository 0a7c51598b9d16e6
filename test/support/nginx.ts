/** The real nginx, with the shipped packaging/nginx.conf. A test first awaits `requirePrograms('nginx')`. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { waitFor } from './polling.ts';
import { openTestAuthority } from './test-authority.ts';

export interface Nginx {
  /** The master process. */
  readonly pid: number;
  /** The authority of nginx's own certificate, in PEM, and its file. */
  readonly ca: string;
  readonly caFile: string;
  /** Returns its error log so far. */
  logged(): string;
  stop(): Promise<void>;
}

export interface NginxOptions {
  /** The server's `public-url`. nginx takes this name, and listens on this port of 127.0.0.1. */
  readonly publicUrl: string;
  /** The server's `listen`. */
  readonly listen: string;
  /** The data folder of the server, which MUST have started once with `tls: auto`. */
  readonly data: string;
  /** Changes the shipped file, for example to show what a mistake does. */
  readonly edit?: (text: string) => string;
  /** If false, nginx has no other default site, and so also serves clients that send no host name in TLS. */
  readonly hasOtherSite?: boolean;
}

const SHIPPED = join(import.meta.dirname, '../../packaging/nginx.conf');

/** Starts nginx. Only the names, ports and paths of the shipped file are replaced. */
export async function startNginx(options: NginxOptions): Promise<Nginx> {
  const { publicUrl, listen, data, edit = String, hasOtherSite = true } = options;
  const { hostname, port: given } = new URL(publicUrl);
  const port = given || '443';
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-nginx-'));
  const { cert, key } = (await openTestAuthority(folder)).issue([hostname, `*.${hostname}`]);
  let site = edit(readFileSync(SHIPPED, 'utf8'));
  for (const [shipped, own] of [
    ['keys.example.com', hostname],
    ['127.0.0.1:4566', listen],
    ['listen 443', `listen 127.0.0.1:${port}`],
    ['listen [::]:443 ssl;', ''],
    ['/etc/nginx/', `${folder}/`],
    ['/var/lib/lockholm/data', data],
  ] as const) {
    assert.ok(site.includes(shipped), shipped);
    site = site.replaceAll(shipped, own);
  }
  const files = {
    'lockholm.crt': cert,
    'lockholm.key': key,
    'site.conf': site,
    'nginx.conf': mainFile(hasOtherSite ? otherSite(port) : ''),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);

  const nginx = spawn('/usr/sbin/nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const closed = once(nginx, 'close');
  let log = '';
  nginx.stderr.on('data', (chunk) => {
    log += chunk;
  });
  // nginx writes this file once it listens.
  await waitFor('nginx to listen', () => {
    assert.equal(nginx.exitCode, null, log);
    return existsSync(join(folder, 'nginx.pid'));
  });
  const caFile = authorityPath(folder);
  return {
    pid: nginx.pid ?? 0,
    ca: readFileSync(caFile, 'utf8'),
    caFile,
    logged: () => log,
    async stop() {
      nginx.kill();
      await closed;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

const otherSite = (port: string): string =>
  `server { listen 127.0.0.1:${port} ssl default_server; ssl_protocols TLSv1.2 TLSv1.3; ssl_reject_handshake on; }`;

/** Like many installations, this one compresses, sets a character set, and can have another default site. */
const mainFile = (defaultSite: string): string => `daemon off;
pid nginx.pid;
events {}
http {
  ${['client_body', 'proxy', 'fastcgi', 'scgi', 'uwsgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
  access_log off;
  gzip on;
  charset utf-8;
  ${defaultSite}
  include site.conf;
}
`;
