/** The context that every step of the API process's startup receives. */

import type { Clock } from '@lockholm/base/clock';
import type { Log } from '@lockholm/base/log';
import type { LiveSettings } from './live.ts';
import type { Settings } from './settings.ts';

export interface StartContext {
  /** The settings at the start of the API process. */
  readonly settings: Settings;
  /** The current settings, which reflect later reloads. */
  readonly live: LiveSettings;
  readonly log: Log;
  readonly clock: Clock;
  /** Closes everything that was opened, in reverse order, if a later step fails or the API process stops. */
  readonly closing: AsyncDisposableStack;
}
