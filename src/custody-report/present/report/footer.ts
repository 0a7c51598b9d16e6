/** The legend and closing lines of the custody report. */
import { levelStyles, levels, levelText, terms } from '@lockholm/custody-rules/levels';
import type { Report } from '../../evaluate/results.ts';
import { received } from './text.ts';
import { witnessSentence } from './witnesses.ts';

export const legend = [
  ...levels.map((level) => [levelText(level), levelStyles[level].meaning] as const),
  ...terms,
];

/**
 * Describes the time, the audit log entry and the checkpoint (a signed hash of the audit log) at which the
 * report is valid.
 */
export function validity({ validAt }: Report): string {
  const { time, journalEntries, logHead, checkpoint } = validAt;
  const [origin, size, root] = checkpoint?.note.split('\n') ?? [];
  const named = checkpoint ? ` Checkpoint: ${origin}, size ${size}, root ${root}.` : '';
  return `Valid at ${time}${logHead === '' ? '' : `; audit log: ${journalEntries} entries, head ${logHead}`}.${named} ${witnessSentence(validAt)}`;
}

/**
 * Returns a line for each principal that received plaintext or data keys, summed over all keys and buckets.
 */
export function receivers({ subjects }: Pick<Report, 'subjects'>): readonly string[] {
  const sums = new Map<string, { dataKeys: number; plaintexts: number }>();
  for (const { principal, dataKeys, plaintexts } of subjects.flatMap(
    ({ handedOut }) => handedOut?.received ?? [],
  )) {
    const sum = sums.get(principal) ?? { dataKeys: 0, plaintexts: 0 };
    sums.set(principal, { dataKeys: sum.dataKeys + dataKeys, plaintexts: sum.plaintexts + plaintexts });
  }
  return [...sums].map(([principal, sum]) => received({ principal, ...sum }));
}
