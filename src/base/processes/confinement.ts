/**
 * Starts a process in the kernel's sandbox: docs/internals/decisions/confinement.md. The parent describes
 * what the process needs, and launch.ts turns that into rules.
 */
import { type ChildProcess, type IOType, spawn, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import { programFile } from '../program-file.ts';
import { hardened } from './hardening.ts';

/**
 * - `list`: see the names in a folder.
 * - `file`: read a file, also after it was replaced.
 * - `read`: read and list everything below a folder.
 * - `run`: like `read`, and execute.
 * - `connect`: connect to the Unix sockets below a folder.
 * - `write`: read, create, change, move and remove everything below a folder.
 */
export type Access = 'list' | 'file' | 'read' | 'run' | 'connect' | 'write';

export interface Need {
  /** The setting or variable that names the path, for messages. */
  readonly setting: string;
  /** It is absolute, and need not exist. */
  readonly path: string;
  readonly access: Access;
}

export interface LaunchPlan {
  /** What the process needs besides its program and the system's folders. */
  readonly needs: readonly Need[];
  /**
   * The paths of seals, which need not exist. Each also stands for the files whose paths start with it, such
   * as earlier generations. No rule for reading covers them unless a need names them.
   */
  readonly secrets: readonly string[];
  /** Files that decide what other processes do, and that the process should be unable to write or create. */
  readonly trusted: readonly string[];
}

/** What the launcher has found by trying, before any code of the confined program ran. */
export interface Confinement {
  /** The version of Landlock. It is 0 if the kernel has none, and then nothing was tried. */
  readonly abi: number;
  /** The secrets that the process can read. */
  readonly readable: readonly string[];
  /** The seals and trusted files that the process can write. */
  readonly writable: readonly string[];
  /** The paths of needs that were refused in spite of their rules, so that a restart would not help. */
  readonly refused: readonly string[];
}

export const UNCONFINED: Confinement = { abi: 0, readable: [], writable: [], refused: [] };

/** The variables that carry the plan to the launcher, and its result to the program. */
export const PLAN_VARIABLE = 'LOCKHOLM_LAUNCH';
export const RESULT_VARIABLE = 'LOCKHOLM_CONFINEMENT';

export interface NodeProgram {
  /** Node's own flags. */
  readonly flags: readonly string[];
  /** The entry point and its arguments. */
  readonly argv: readonly string[];
  readonly env: Readonly<NodeJS.ProcessEnv>;
  readonly stdout: 'inherit' | 'ignore';
}

/** Set once a filter of system calls is known to kill a process that asks for Landlock, as systemd's can. */
let isLandlockFatal = false;

/** Starts a program with an IPC channel. Without a plan, or outside Linux, it is not confined. */
export function spawnConfined(
  plan: LaunchPlan | undefined,
  { flags, argv, env, stdout }: NodeProgram,
  launcher = programFile('base/processes/launcher'),
): ChildProcess {
  const stdio: (IOType | 'ipc')[] = ['ignore', stdout, 'inherit', 'ipc'];
  if (plan === undefined || process.platform !== 'linux')
    return spawn(process.execPath, hardened([...flags, ...argv]), { env, stdio });
  if (isLandlockFatal) {
    const unconfined = { ...env, [RESULT_VARIABLE]: JSON.stringify(UNCONFINED) };
    return spawn(process.execPath, hardened([...flags, ...argv]), { env: unconfined, stdio });
  }
  // If the launcher opened the channel, it would consume the program's first messages. Node appends its own
  // NODE_CHANNEL_FD to the environment, and getenv(3) returns the first, so this empty one hides the channel.
  const launcherEnv = { ...env, NODE_CHANNEL_FD: '', [PLAN_VARIABLE]: JSON.stringify(plan) };
  const child = spawn(process.execPath, hardened([...flags, launcher, ...argv]), {
    env: launcherEnv,
    // With a descriptor of the terminal, the program could read what is typed, and type into the shell.
    stdio: stdio.map((each, fd) => (each === 'inherit' && isatty(fd) ? 'pipe' : each)),
  });
  child.stdout?.on('data', relayTo(1));
  child.stderr?.on('data', relayTo(2));
  return child.once('exit', (_code, signal) => {
    if (signal === 'SIGSYS') isLandlockFatal = isKilledByFilter([...flags, launcher], env);
  });
}

const relayTo = (fd: number) => (chunk: Buffer) => {
  try {
    writeFileSync(fd, chunk);
  } catch {
    // The terminal was closed, and the server is stopping.
  }
};

/** The lines that a launcher without a plan prints before and after it asks for Landlock. */
export const TRIAL = { before: 'asking\n', after: 'survived\n' } as const;

/**
 * A hostile front can send SIGSYS to itself, and below ABI 6 to any launcher, in order to have its successor
 * started without a sandbox. But only a filter's signal cannot be caught. So this runs a launcher without a
 * plan, which catches the signal, and believes only a death between its two lines.
 */
function isKilledByFilter(args: readonly string[], env: NodeProgram['env']): boolean {
  const { signal, stdout } = spawnSync(process.execPath, hardened(args), { env, encoding: 'utf8' });
  return signal === 'SIGSYS' && stdout === TRIAL.before;
}
