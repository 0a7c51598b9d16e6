/**
 * A machine in a company's network: a network namespace whose only way out is tinyproxy, which demands a
 * password. The company's CA is in the machine's system trust store, and nowhere else.
 *
 * The namespace has only a loopback interface. Its port 3128 is relayed to the proxy through a Unix socket,
 * so the test needs no root. Only the proxy can resolve `OUTSIDE_HOSTS`, which are the test's servers.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { programEnvironment } from './environment.ts';
import { reservePorts } from './free-address.ts';
import { openTestAuthority } from './test-authority.ts';

export const INSIDE_HOST = 'keys.corp.test';
const OUTSIDE_HOSTS = ['id.outside.test', 'ci.outside.test', 's3.outside.test'];
export const PROXY_PASSWORD = 'correct-horse-battery';

export const canCreateNetwork = (): boolean =>
  spawnSync('unshare', ['-rnm', 'ip', 'link', 'set', 'lo', 'up']).status === 0;

const RELAY = `net.createServer((near) => {
  const far = net.connect(process.argv[1]);
  for (const each of [near, far]) each.on('error', () => { near.destroy(); far.destroy(); });
  near.pipe(far).pipe(near);
}).listen(3128, '127.0.0.1', () => console.log('relaying'));`;

/** Forwards a connection to a port of the test's own loopback interface. */
export function forward(near: Socket, port: number): void {
  const far = connect(port, '127.0.0.1');
  near.on('error', () => far.destroy()).on('close', () => far.destroy());
  far.on('error', () => near.destroy());
  near.pipe(far).pipe(near);
}

export interface Running {
  readonly child: ChildProcess;
  /** Standard output and error so far. */
  output(): string;
  /** Resolves once the output matches, and rejects if the program ends before that. */
  until(pattern: RegExp): Promise<RegExpExecArray>;
  /** Resolves with the exit code. */
  readonly ended: Promise<number | null>;
  stop(): Promise<void>;
}

function start(
  closing: AsyncDisposableStack,
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
): Running {
  const child = spawn(program, args, { env });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (chunk) => {
      output += chunk;
      child.emit('output');
    });
  const ended = once(child, 'close').then(([code]): number | null => code);
  async function stop(): Promise<void> {
    child.kill();
    await ended;
  }
  closing.defer(stop);
  const until = (pattern: RegExp) =>
    new Promise<RegExpExecArray>((resolve, reject) => {
      const check = () => {
        const found = pattern.exec(output);
        if (found) resolve(found);
      };
      child.on('output', check);
      check();
      void ended.then(() => reject(new Error(output)));
    });
  return { child, output: () => output, until, ended, stop };
}

/** Starts the proxy and the machine in `folder`. Everything ends with `closing`. */
export async function createCorporateNetwork(closing: AsyncDisposableStack, folder: string) {
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const home = join(folder, 'home');
  for (const name of ['authority', 'store', 'home']) mkdirSync(join(folder, name));
  const authority = await openTestAuthority(join(folder, 'authority'));
  const ca = readFileSync(authorityPath(join(folder, 'authority')), 'utf8');
  write('store/ca-certificates.crt', ca);

  const port = await reservePorts();
  const config = write('tinyproxy.conf', `Listen 127.0.0.1\nPort ${port}\nBasicAuth ana ${PROXY_PASSWORD}\n`);
  const outside = write('outside-hosts', `127.0.0.1 ${OUTSIDE_HOSTS.join(' ')}\n`);
  const serve = `mount --bind '${outside}' /etc/hosts && exec tinyproxy -d -c '${config}'`;
  const proxy = start(closing, ['unshare', '-rm', 'sh', '-c', serve], programEnvironment);
  await proxy.until(/Accepting connections/);

  const socket = join(folder, 'proxy.sock');
  const relay = createServer((near) => forward(near, port)).listen(socket);
  closing.defer(() => void relay.close());
  await once(relay, 'listening');
  const setUp = [
    'ip link set lo up',
    `mount --bind '${write('inside-hosts', `127.0.0.1 localhost ${INSIDE_HOST}\n`)}' /etc/hosts`,
    `mount --bind '${join(folder, 'store')}' /etc/ssl/certs`,
    'exec "$@"',
  ].join(' && ');
  const relayWords = [process.execPath, '--eval', RELAY, socket];
  const machine = start(
    closing,
    ['unshare', '-rnm', 'sh', '-c', setUp, 'sh', ...relayWords],
    programEnvironment,
  );
  await machine.until(/relaying/);

  const HTTPS_PROXY = `http://ana:${PROXY_PASSWORD}@127.0.0.1:3128`;
  const variables = { ...programEnvironment, HOME: home, HTTPS_PROXY, NO_PROXY: '.corp.test' };
  const enter = ['nsenter', '-t', String(machine.child.pid), '-U', '-n', '-m', '--preserve-credentials'];
  /** Starts a program on the machine, in the home folder and with the proxy variables. */
  const startInside = (words: readonly string[], env: NodeJS.ProcessEnv = {}) =>
    start(closing, [...enter, 'env', '-C', home, ...words], { ...variables, ...env });
  return {
    home,
    ca,
    /** A certificate from the company's CA for all hosts. */
    certificate: authority.issue([INSIDE_HOST, ...OUTSIDE_HOSTS]),
    /** The proxy's URL for the test's own process. */
    proxyUrl: `http://ana:${PROXY_PASSWORD}@127.0.0.1:${port}`,
    start: startInside,
    /** Runs a program on the machine, asserts its exit code, and returns its output. */
    async run(code: number, words: readonly string[], env?: NodeJS.ProcessEnv): Promise<string> {
      const running = startInside(words, env);
      running.child.stdin?.end();
      assert.equal(await running.ended, code, running.output());
      return running.output();
    },
  };
}
