/** Preloaded into the supervisor, it turns skip-quiet-period.ts off. */
import { preloadIntoApiProcess } from './preload.ts';

preloadIntoApiProcess('globalThis.keepsQuietPeriod = true;');
