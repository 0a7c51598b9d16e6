/** The legend and closing notices, shared by the HTML and terminal reports. */
import { witnessSentence } from './checkpoint.ts';
import type { Report } from './report.ts';
import { received } from './words.ts';

export const legend: readonly (readonly [sign: string, meaning: string])[] = [
  [
    'has the key',
    'gets the key material, and so reads everything under it, wherever it is stored, now and later',
  ],
  ['can use it', 'can have the key decrypt or sign, for as long as the key is usable'],
  ['sees data pass', 'sees what is encrypted and decrypted while it watches'],
  ['yes', 'needs no help'],
  ['with somebody', 'only together with them'],
  ['from the next restart on', 'needs no help then, since it chooses the software that starts'],
  ['not known', 'somebody unknown may have the key: count it as yes'],
  [
    'no',
    'has nothing that would help, or every recorded copy is destroyed; a copy that was never recorded is not excluded',
  ],
];

export const notices: readonly string[] = [
  'The answers say what is technically possible, on the stated facts at the stated time. They say nothing of what a law permits or compels: no legal advice, and no finding that a supplementary measure is effective.',
  'Copies that are on no record here, such as snapshots of the disk, are assumed to be absent.',
  'Moving does not protect existing keys: create new ones and re-encrypt.',
  'Confidential: it names people and the easiest ways in.',
];

/** States the time, the journal head and the checkpoint for which the report is valid. */
export function validity({ validAt }: Report): string {
  const { time, journalEntries, logHead, checkpoint } = validAt;
  const [origin, size, root] = checkpoint?.note.split('\n') ?? [];
  const named = checkpoint ? ` Checkpoint: ${origin}, size ${size}, root ${root}.` : '';
  return `Valid at ${time}${logHead === '' ? '' : `; journal: ${journalEntries} entries, head ${logHead}`}.${named} ${witnessSentence(validAt)}`;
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
