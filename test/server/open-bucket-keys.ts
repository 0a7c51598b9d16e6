/**
 * Preloaded into the supervisor, it makes the API process answer SIGUSR2 by logging how many bucket keys it
 * can still reach.
 */
import { preloadIntoApiProcess } from '../support/preload.ts';

preloadIntoApiProcess(`
  import { queryObjects } from 'node:v8';
  let type;
  const { set } = Map.prototype;
  Map.prototype.set = function (key, value) {
    if (value?.constructor?.name === 'BucketKey') [type, Map.prototype.set] = [value.constructor, set];
    return set.call(this, key, value);
  };
  process.on('SIGUSR2', () => console.error('open bucket keys: ' + queryObjects(type, { format: 'count' })));
`);
