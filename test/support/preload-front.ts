/** Preloaded into the supervisor, whose front inherits no options. It makes the front load check-bounds.ts. */
import { ChildProcess } from 'node:child_process';

const prototype = ChildProcess.prototype as unknown as { spawn(options: { args: string[] }): unknown };
const { spawn } = prototype;
prototype.spawn = function (options) {
  if (options.args.join().includes('server/front'))
    options.args.splice(1, 0, '--import', import.meta.resolve('./check-bounds.ts'));
  return spawn.call(this, options);
};
