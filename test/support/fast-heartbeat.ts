/** Preloaded into `lockholm serve`, it makes the heartbeat of a server or a host beat five times a second. */
import { preloadIntoApiProcess } from './preload.ts';

/** It runs in the API process too, so it may use nothing outside itself. */
function shortenInterval(): void {
  const original = globalThis.setInterval;
  const shortened = (work: () => void, ms?: number, ...args: []) =>
    original(work, String(work).includes('.beat()') ? 200 : ms, ...args);
  Object.assign(globalThis, { setInterval: shortened });
}

shortenInterval();
preloadIntoApiProcess(`(${shortenInterval})();`);
