/** Moves the wall clock of a server, without privileges or a preloaded library. */
import { writeFileSync } from 'node:fs';

/**
 * Writes a script to `path`, and returns the environment with which a server's clock is `offsetMs` ahead. The
 * API process can read the script only after `allowOnDemandBackups`.
 */
export function shiftedClock(path: string, offsetMs: number): Record<string, string> {
  // The API process does not inherit the environment, so the script passes itself on.
  const script = `
    const { now } = Date;
    Date.now = () => now() + ${offsetMs};
    const { prototype } = require('node:child_process').ChildProcess;
    const { spawn } = prototype;
    prototype.spawn = function (options) {
      if (options.args.join().includes('server/api-process/main')) options.envPairs.push('NODE_OPTIONS=' + process.env.NODE_OPTIONS);
      return spawn.call(this, options);
    };`;
  writeFileSync(path, script);
  return { NODE_OPTIONS: `--require ${path}` };
}
