/** Preloaded into the supervisor, it sets the API process's clock ahead by CLOCK_AHEAD_MS. */
import { preloadIntoApiProcess } from '../../support/preload.ts';

preloadIntoApiProcess(
  `const { now } = Date; Date.now = () => now() + ${Number(process.env.CLOCK_AHEAD_MS)};`,
);
