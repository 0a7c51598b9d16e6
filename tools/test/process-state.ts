/**
 * Checks that a test file leaves a shared process as it found it. These checks cover the state of Node. They
 * cannot see the private variables of modules.
 */
import { ChildProcess } from 'node:child_process';
import { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

const ADVICE = 'add a line "// Own process: REASON" after the imports of the test file.';
/** How long a file's sockets, processes and timers may take to end after its last hook. */
const CLOSE_WITHIN_MS = 30_000;
const POLL_MS = 5;
const SOCKETS = ['PipeWrap', 'TCPSocketWrap'];

const BUILTINS = [
  ...['child_process', 'crypto', 'dns', 'dns/promises', 'fs', 'fs/promises', 'http', 'https', 'net', 'os'],
  ...['timers', 'timers/promises', 'tls', 'worker_threads'],
];
const EVENTS = ['SIGHUP', 'SIGINT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2', 'disconnect', 'message', 'warning'];

/** The objects whose functions a test might replace. A module's named exports count separately. */
const owners = new Map<string, object>(Object.entries({ globalThis, process, console, Date, Math, JSON }));
for (const name of BUILTINS) {
  const module = await import(`node:${name}`);
  owners.set(name, module.default).set(`import('${name}')`, module);
}

type Reader = readonly [name: string, read: () => unknown];

/** Getters are left out, because many of them load a module. */
const functionsOf = (name: string, owner: object): readonly Reader[] =>
  Object.entries(Object.getOwnPropertyDescriptors(owner))
    .filter(([, { value }]) => typeof value === 'function')
    .map(([key]) => [`${name}.${key}`, () => Reflect.get(owner, key)]);

for (const { name, prototype } of [Socket, ChildProcess, Array, Map, Promise])
  owners.set(`${name}.prototype`, prototype);

const clock: readonly Reader[] = [
  ['performance.now', () => performance.now],
  ['setTimeout', () => setTimeout],
  ['setInterval', () => setInterval],
  ['setImmediate', () => setImmediate],
];

const readers: readonly Reader[] = [
  ['the working directory', () => process.cwd()],
  ['the umask', () => process.umask()],
  ['the effective user', () => process.geteuid?.()],
  ['process.argv', () => process.argv.join()],
  ['process.env', () => process.env],
  ...EVENTS.map((event): Reader => [`the listeners for ${event}`, () => process.listenerCount(event)]),
  ...clock,
  ...owners.entries().flatMap(([name, owner]) => functionsOf(name, owner)),
];

const readState = () =>
  new Map<string, unknown>([
    ...readers.map(([name, read]) => [name, read()] as const),
    ...Object.entries(process.env).map(([name, value]) => [`process.env.${name}`, value] as const),
  ]);

/** Records the state of the process. The returned function throws if the state has changed since then. */
export function watchProcessState(): () => void {
  const before = readState();
  return () => {
    if (process.exitCode)
      throw new Error('This file set process.exitCode, or an error was thrown after its test had ended.');
    const now = readState();
    const names = new Set([...before.keys(), ...now.keys()]);
    const changed = [...names].filter((name) => before.get(name) !== now.get(name));
    if (changed.length > 0)
      throw new Error(`This file changed ${changed.join(', ')}. Undo the change, or ${ADVICE}`);
  };
}

const realClock = clock.map(([, read]) => read());

/** Throws if the clock is mocked. groups.ts finds such mocks in test files, but not in their helpers. */
export function assertRealClock(): void {
  const [name] = clock.find(([, read], index) => read() !== realClock[index]) ?? [];
  if (name !== undefined) throw new Error(`This test mocks ${name}, so ${ADVICE}`);
}

/**
 * Node also lists sockets that keep no process alive, such as one that was being sent to a child process when
 * that child was killed. Only the diagnostic report distinguishes them.
 */
function hasActiveSocket(): boolean {
  const { libuv } = process.report.getReport() as {
    libuv: readonly { type: string; is_active: boolean; is_referenced?: boolean }[];
  };
  return libuv.some((each) => ['pipe', 'tcp'].includes(each.type) && each.is_active && each.is_referenced);
}

/**
 * Waits for the handles that would keep a file's own process alive, and throws if some stay open. `allowed`
 * is the result of `process.getActiveResourcesInfo` from before the file.
 */
export async function assertNoOpenHandles(allowed: readonly string[]): Promise<void> {
  const deadline = performance.now() + CLOSE_WITHIN_MS;
  for (let polls = 1; ; polls += 1) {
    const open = process.getActiveResourcesInfo();
    for (const kind of allowed) if (open.includes(kind)) open.splice(open.indexOf(kind), 1);
    if (open.length === 0) return;
    // A report is slow, and most sockets close at once.
    if (polls % 100 === 0 && open.every((kind) => SOCKETS.includes(kind)) && !hasActiveSocket()) return;
    if (performance.now() > deadline)
      throw new Error(`This file left handles open: ${open.join(', ')}. Close them in an "after" hook.`);
    await delay(POLL_MS, undefined, { ref: false });
  }
}
