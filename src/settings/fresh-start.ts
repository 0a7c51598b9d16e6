import { existsSync } from 'node:fs';
import { messageOf } from '@lockholm/base/errors';
import { quoteForShell } from '@lockholm/base/text/printable';

/**
 * Returns the refusal of a trial server's data folder, with the commands that move the folder out of the way.
 * @param config The path of the server's configuration file, if this version cannot read that either.
 */
export function withFreshStartSteps(refusal: unknown, data: string, config?: string): Error {
  let kept = `${data}-development`;
  for (let number = 2; existsSync(kept) || existsSync(`${kept}.yaml`); number++)
    kept = `${data}-development-${number}`;
  const lines = [
    `${messageOf(refusal)}.`,
    'To start afresh, move its files away, and repeat the command:',
    `  mv ${quoteForShell(data)} ${quoteForShell(kept)}`,
  ];
  if (config !== undefined) lines.push(`  mv ${quoteForShell(config)} ${quoteForShell(`${kept}.yaml`)}`);
  return new Error(lines.join('\n'), { cause: refusal });
}
