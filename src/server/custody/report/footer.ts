/** The legend and closing notices, shared by the HTML and terminal reports. */
import { assumptions, levelStyles, levels, levelWords } from '../../../custody/levels.ts';
import { witnessSentence } from '../model/checkpoint.ts';
import type { Report } from '../model/report.ts';
import { received } from './words.ts';

export const legend = levels.map((level) => [levelWords(level), levelStyles[level].meaning] as const);

export const notices: readonly string[] = [
  ...assumptions,
  'This report is no legal advice, and no finding that a supplementary measure is effective.',
  'Copies that are on no record here, such as snapshots of the disk, are assumed to be absent.',
  'Moving does not protect existing keys: create new ones and re-encrypt.',
  'Confidential: it names people and the easiest ways in.',
];

/** States the time, the journal head and the checkpoint for which the report is valid. */
export function validity({ validAt }: Report): string {
  const { time, journalEntries, logHead, checkpoint } = validAt;
  const [origin, size, root] = checkpoint?.note.split('\n') ?? [];
  const named = checkpoint ? ` Checkpoint: ${origin}, size ${size}, root ${root}.` : '';
  return `Valid at ${time}${logHead === '' ? '' : `; audit log: ${journalEntries} entries, head ${logHead}`}.${named} ${witnessSentence(validAt)}`;
}

/** Principals that received plaintext or data keys, summed over the subjects. */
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
