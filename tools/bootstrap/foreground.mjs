/**
 * Runs a program in the foreground. It receives each signal once, and stops when this process or npm exits.
 */
import { spawn } from 'node:child_process';
import { exitCode, pinnedNode, root } from './project.mjs';

/** Ctrl-C reaches this process more than once: from the terminal, and passed on by npm. */
const SAME_SIGNAL_MS = 500;
const POLL_MS = 500;

/**
 * Starts `args` on the pinned Node, returns its process, and exits with its exit code. `name` appears in the
 * error if it cannot start.
 * @param {string} name
 * @param {readonly string[]} args
 */
export const runInForeground = (name, args) => {
  // A separate process group ensures that terminal signals reach the child only through this process.
  const program = spawn(pinnedNode, args, {
    cwd: root,
    // The channel closes when this process is killed, and the child then stops too.
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    detached: true,
  });
  let lastSignal = 0;
  for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP'])) {
    process.on(signal, () => {
      const repeated = Date.now() - lastSignal < SAME_SIGNAL_MS;
      lastSignal = Date.now();
      if (!repeated) program.kill(signal);
    });
  }
  whenNpmIsGone(() => program.kill('SIGTERM'));
  program.on('error', (error) => {
    console.error(`The ${name} could not be started: ${error.message}`);
    process.exit(1);
  });
  program.on('exit', (code, signal) => process.exit(exitCode(code, signal)));
  return program;
};

/**
 * Calls `stop` when the parent process changes. A signal to npm ends npm and its shell without reaching us.
 * @param {() => unknown} stop
 */
const whenNpmIsGone = (stop) => {
  if (process.env.npm_lifecycle_event === undefined) return;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    stop();
  }, POLL_MS);
};
