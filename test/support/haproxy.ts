/** The real HAProxy, with packaging/haproxy.cfg. A test first awaits `requirePrograms('haproxy')`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A server on loopback, and the port of its health check. */
interface Backend {
  readonly port: number;
  readonly adminPort: number;
}

export interface HaproxyOptions {
  readonly folder: string;
  /** The port of the API. That of the database is the next. */
  readonly port: number;
  readonly nodes: readonly Backend[];
  readonly databases: readonly Backend[];
  /** A file with a self-signed certificate for keys.example.com, and its key. Without it, HTTP is plain. */
  readonly certificate?: string;
}

const SHIPPED = join(import.meta.dirname, '../../packaging/haproxy.cfg');

/** It does not wait for HAProxy to listen. */
export function startHaproxy({ folder, port, nodes, databases, certificate }: HaproxyOptions) {
  const placed = readFileSync(SHIPPED, 'utf8')
    .replace('maxconn 4000', 'maxconn 300\n  nbthread 1')
    .replace('maxconn 3000', 'maxconn 200')
    .replace('bind [::]:4566 v4v6', `bind 127.0.0.1:${port}`)
    .replace('bind :5432', `bind 127.0.0.1:${port + 1}`)
    .replace(/^ {2}server (node|db)(\d) .*$/gm, (_, kind: string, number: string) => {
      const found = (kind === 'node' ? nodes : databases)[Number(number) - 1];
      return found ? `  server ${kind}${number} 127.0.0.1:${found.port} check port ${found.adminPort}` : '';
    });
  const file = join(folder, 'haproxy.cfg');
  writeFileSync(
    file,
    certificate === undefined
      ? placed.replace(/ ssl c[ar].*|http-request set-header.*/g, '')
      : placed.replace(/\/etc\/haproxy\/(?:lockholm|ca)\.pem/g, certificate),
  );
  const child = spawn('/usr/sbin/haproxy', ['-db', '-f', file], { stdio: ['ignore', 'ignore', 'pipe'] });
  process.once('exit', () => child.kill());
  let log = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  return {
    logged: () => log,
    async [Symbol.asyncDispose](): Promise<void> {
      if (child.kill()) await once(child, 'exit');
    },
  };
}
