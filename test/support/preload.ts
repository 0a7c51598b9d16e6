import { ChildProcess } from 'node:child_process';

/** Makes each API process that this supervisor starts run `source` first. */
export function preloadIntoApiProcess(source: string): void {
  const prototype = ChildProcess.prototype as unknown as { spawn(options: { args: string[] }): unknown };
  const { spawn } = prototype;
  prototype.spawn = function (options) {
    if (options.args.join().includes('server/api-process/main'))
      options.args.splice(1, 0, '--import', `data:text/javascript,${encodeURIComponent(source)}`);
    return spawn.call(this, options);
  };
}
