/**
 * Preloaded into the supervisor. Each SIGUSR2 then moves the API process's clock: two days ahead, right, two
 * days behind, right.
 */
import { preloadIntoApiProcess } from '../../support/preload.ts';

preloadIntoApiProcess(`const { now } = Date; let turn = 0; process.on('SIGUSR2', () => turn++);
  Date.now = () => now() + [0, 2, 0, -2][turn % 4] * 86_400_000;`);
