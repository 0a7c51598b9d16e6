/**
 * The launcher of confined processes. It enters the Landlock sandbox, tests which files it can still open,
 * and then replaces itself with the program in its arguments.
 *
 * The last step is necessary because Landlock restricts only the calling thread, and Node starts other
 * threads before any script runs. `execve` ends those, so every thread of the program is restricted.
 */
import { closeSync, constants, existsSync, openSync, rmSync, writeSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { dirname, join } from 'node:path';
import { withoutWarnings } from '../ffi.ts';
import {
  type Confinement,
  type LaunchPlan,
  PLAN_VARIABLE,
  RESULT_VARIABLE,
  type SignerPlan,
  TRIAL,
  UNCONFINED,
} from './confinement.ts';
import { keepAcrossExec, landlockAbi, restrictThread } from './landlock.ts';
import { openRules, openSignerRules } from './ruleset.ts';

const CHANNEL_FD = 3;

/**
 * Runs the launcher. Rejects if the sandbox cannot be entered.
 * @param limit The Landlock ABI version to use, or 0 for no sandbox. Default: the kernel's version.
 */
export async function launch(limit?: number): Promise<void> {
  const { [PLAN_VARIABLE]: plan, ...env } = process.env;
  if (plan === undefined) return probeLandlock();
  const abi = limit ?? landlockAbi();
  const parsed = JSON.parse(plan) as LaunchPlan | SignerPlan;
  if ('flagsIfConfined' in parsed) return launchSigner(parsed, abi, env);
  const result = abi === 0 ? UNCONFINED : await confine(parsed, abi);
  keepAcrossExec(CHANNEL_FD);
  execute([], { ...env, NODE_CHANNEL_FD: String(CHANNEL_FD), [RESULT_VARIABLE]: JSON.stringify(result) });
}

async function launchSigner(plan: SignerPlan, abi: number, env: NodeJS.ProcessEnv): Promise<void> {
  if (abi > 0) {
    const rules = await openSignerRules(plan);
    flushCompileCache();
    restrictThread(rules, abi);
  }
  for (const fd of plan.descriptors) keepAcrossExec(fd);
  execute(abi > 0 ? plan.flagsIfConfined : [], { ...env, NODE_CHANNEL_FD: String(plan.channel) });
}

/** Replaces this process with the program in its arguments. Node keeps its flags, and also gets `flags`. */
function execute(flags: readonly string[], env: NodeJS.ProcessEnv): void {
  const args = [process.execPath, ...process.execArgv, ...flags, ...process.argv.slice(2)];
  withoutWarnings(() => process.execve?.(process.execPath, args, env));
}

/**
 * Calls Landlock between two lines of output, so that the parent can see whether a system call filter kills
 * this process.
 */
function probeLandlock(): void {
  process.on('SIGSYS', () => undefined);
  writeSync(1, TRIAL.before);
  landlockAbi();
  writeSync(1, TRIAL.after);
}

async function confine(plan: LaunchPlan, abi: number): Promise<Confinement> {
  const { rules, secrets, granted } = await openRules(plan);
  // Write Node's compile cache now. The confined program may only read the cache, and `execve` skips the
  // flush at exit.
  flushCompileCache();
  restrictThread(rules, abi);
  // The calls below MUST be synchronous, because the threads of the pool are not restricted.
  const readable = secrets.filter((path) => canOpen(path, constants.O_RDONLY));
  const hidden = secrets.filter((path) => !readable.includes(path));
  return {
    abi,
    readable,
    writable: [...hidden, ...plan.trusted].filter(canWrite),
    refused: granted.filter((path) => !canOpen(path, constants.O_RDONLY)),
  };
}

function canOpen(path: string, flags: number): boolean {
  try {
    closeSync(openSync(path, flags | constants.O_NONBLOCK, 0o600));
    return true;
  } catch {
    return false;
  }
}

/**
 * Whether this process can write or replace the file. A file that is missing or read-only can still be
 * replaced by a process that can write to its folder, or create that folder.
 */
function canWrite(path: string): boolean {
  if (canOpen(path, constants.O_WRONLY)) return true;
  let folder = dirname(path);
  while (!existsSync(folder)) folder = dirname(folder);
  const trial = join(folder, `.lockholm-trial-${process.pid}`);
  if (!canOpen(trial, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL)) return false;
  rmSync(trial, { force: true });
  return true;
}
