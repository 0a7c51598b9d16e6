/**
 * Preloaded into the supervisor, it makes the leader's loops tick 50 times as fast, so that retention runs
 * about every second.
 */
import { preloadIntoApiProcess } from '../support/preload.ts';

preloadIntoApiProcess(`
  import { syncBuiltinESMExports } from 'node:module';
  import timers from 'node:timers/promises';
  const { setTimeout } = timers;
  timers.setTimeout = (ms, value, options) => setTimeout(ms === 1000 && options?.signal ? 20 : ms, value, options);
  syncBuiltinESMExports();
`);
