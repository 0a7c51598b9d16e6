/**
 * Lets a process inspect the kernel sandbox (Landlock) in which it runs, to explain why it cannot open a
 * path.
 */
import { access, constants, open } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { type Confinement, RESULT_VARIABLE } from './confinement.ts';

const result = process.env[RESULT_VARIABLE];
/**
 * This process's read and write access, as tested by the launcher, the program that put it into the sandbox.
 * It is undefined if the process was started without the launcher.
 */
export const ownConfinement = result === undefined ? undefined : (JSON.parse(result) as Confinement);

const WAIT_MS = 500;
/**
 * The running attempt for each path. Callers share it, so that a hung mount blocks only one thread of the
 * pool.
 */
const attempts = new Map<string, Promise<boolean>>();

/**
 * Whether the sandbox keeps this process from opening a file or folder. Returns false if opening it hangs.
 */
export async function isRefusedBySandbox(path: string): Promise<boolean> {
  if (!ownConfinement?.abi) return false;
  const attempt = attempts.get(path) ?? tryOpening(path).finally(() => attempts.delete(path));
  attempts.set(path, attempt);
  return Promise.race([attempt, delay(WAIT_MS, false, { ref: false })]);
}

/**
 * Whether opening the path fails although its mode allows reading. Landlock does not restrict access(2), so
 * that call shows whether the mode is the cause.
 */
async function tryOpening(path: string): Promise<boolean> {
  try {
    await (await open(path, constants.O_RDONLY | constants.O_NONBLOCK)).close();
    return false;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EACCES') return false;
    return access(path, constants.R_OK).then(
      () => true,
      () => false,
    );
  }
}
