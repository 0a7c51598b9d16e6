/** The package's API for test suites. It runs on the project's own Node, so it is plain JavaScript for Node 18. */
import { spawn } from 'node:child_process';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const folder = fileURLToPath(new URL('.', import.meta.url));
const SERVE = ['serve', '--dev', '--data', ':memory:', '--listen', '127.0.0.1:0', '--console-listen', 'off'];
/**
 * Where Node keeps the compiled program between starts. The cache is inside the package, so only a user who
 * can change the program can change it. If that folder is read-only, Node starts without a cache.
 */
const COMPILE_CACHE = resolve(folder, '../node_modules/.cache/compiled');
/** How much of the server's log is kept, in characters, to explain a failed start. */
const LOG_TAIL = 4000;

export async function start({ init, args = [], ...others } = {}) {
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new TypeError(
      `"${unknown}" is not an option of start, which has init and args. Give settings in args.`,
    );
  const flags = [...SERVE, ...(init === undefined ? [] : ['--init', pathOf(init)]), ...args];
  // The variables and the lockholm.yaml of a project may name real storage, which a test server must not touch.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('LOCKHOLM_')),
  );
  // The server stops when the IPC channel closes, even if this process is killed.
  const server = spawn(resolve(folder, '../bin/lockholm'), flags, {
    cwd: folder,
    env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...env },
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  const ended = new Promise((done) => server.once('exit', () => done()));
  const endpoint = await endpointOf(server);
  return {
    endpoint,
    region: 'us-east-1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    async reset() {
      const response = await fetch(`${endpoint}/_lockholm/reset`, { method: 'POST' });
      const text = await response.text();
      if (!response.ok) throw new Error(`Lockholm was not reset: ${text}`);
    },
    stop() {
      server.kill();
      return ended;
    },
  };
}

const pathOf = (file) => (file instanceof URL ? fileURLToPath(file) : resolve(file));

/** Resolves with the address that the server prints when it is ready. Rejects with its log if it ends before that. */
const endpointOf = (server) =>
  new Promise((found, fail) => {
    let log = '';
    server.stderr.setEncoding('utf8').on('data', (text) => {
      log = (log + text).slice(-LOG_TAIL);
    });
    server.once('error', fail).once('close', () => fail(new Error(`Lockholm did not start:\n${log}`)));
    createInterface(server.stdout).on('line', (line) => {
      const endpoint = /^Lockholm \S+ serves (\S+) /.exec(line)?.[1];
      if (endpoint !== undefined) found(endpoint);
    });
  });
