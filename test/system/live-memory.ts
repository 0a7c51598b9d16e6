/**
 * Loaded into a supervisor with --import. SIGUSR2 then makes its API process start or stop taking samples.
 * Each sample collects all garbage, and logs the memory that objects and buffers still use.
 */
import { preloadIntoApiProcess } from '../support/preload.ts';

preloadIntoApiProcess(`
  import { setFlagsFromString } from 'node:v8';
  import { runInNewContext } from 'node:vm';
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc');
  let timer;
  function sample() {
    collectGarbage();
    const { heapUsed, external } = process.memoryUsage();
    console.error('live bytes: ' + (heapUsed + external));
    timer = setTimeout(sample, 500).unref();
  }
  process.on('SIGUSR2', () => (timer ? (timer = clearTimeout(timer)) : sample()));
`);
