/**
 * Preloaded into the supervisor, it freezes the first API process once that has the rotation's lock.
 * FROZEN_MARK is a new file.
 */
import { preloadIntoApiProcess } from '../support/preload.ts';

preloadIntoApiProcess(`
  import { existsSync, writeFileSync } from 'node:fs';
  import { Socket } from 'node:net';
  const mark = ${JSON.stringify(process.env.FROZEN_MARK)};
  const { write } = Socket.prototype;
  Socket.prototype.write = function (bytes, ...rest) {
    if (bytes.includes?.('pg_try_advisory') && !existsSync(mark))
      this.once('data', () => {
        writeFileSync(mark, String(process.pid));
        process.kill(process.pid, 'SIGSTOP');
      });
    return write.call(this, bytes, ...rest);
  };
`);
