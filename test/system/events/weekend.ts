/**
 * Preloaded into the supervisor. The API process's clock starts 36 hours ahead, and gains four hours a second
 * after a SIGUSR2.
 */
import { preloadIntoApiProcess } from '../../support/preload.ts';

preloadIntoApiProcess(`const { now } = Date; let hours = 36; Date.now = () => now() + hours * 3_600_000;
  process.once('SIGUSR2', () => setInterval(() => hours++, 250).unref());`);
