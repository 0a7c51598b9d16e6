/** Preloaded into the supervisor, it sets the front's clock ahead by CLOCK_AHEAD_MS. */
import { ChildProcess } from 'node:child_process';

const shift = `const { now } = Date; Date.now = () => now() + ${Number(process.env.CLOCK_AHEAD_MS)};`;
const prototype = ChildProcess.prototype as unknown as { spawn(options: { args: string[] }): unknown };
const { spawn } = prototype;
prototype.spawn = function (options) {
  if (options.args.join().includes('server/front'))
    options.args.splice(1, 0, '--import', `data:text/javascript,${encodeURIComponent(shift)}`);
  return spawn.call(this, options);
};
