/** Tells the user that bulk work, such as a migration, waits for the server's backup to catch up. */
import { printable } from '@lockholm/base/text/printable';
import { printNotice } from './output.ts';
import { progressLine } from './progress.ts';

const REPEAT_NOTICE_MS = 3_600_000;

/** When each reason was last printed, by `performance.now`. */
const announced = new Map<string, number>();

/** Prints the reason of a pause, at most once an hour. `more` are further lines of advice. */
export function announcePause(reason: string, ...more: readonly string[]): void {
  if (performance.now() - (announced.get(reason) ?? -Infinity) < REPEAT_NOTICE_MS) return;
  announced.set(reason, performance.now());
  progressLine().end();
  const resumes =
    'The work resumes automatically. You can also interrupt it, and run the command again later.';
  printNotice([`Paused. ${printable(reason)}`, resumes, ...more].join('\n'));
}
