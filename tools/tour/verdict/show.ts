/** Prints what the orders obtained, the comparison of the ways, and the conclusion. */

import { type CompareEncryptionResponse, wayIdValues } from '../../../src/base/aws/shapes/lockholm.ts';
import { wayNames } from '../../../src/server/custody/suppose/way-words.ts';
import { ways } from '../../../src/server/custody/suppose/ways.ts';
import { line, paragraph, table } from '../screen.ts';
import type { Result } from './check.ts';

export function showObtained(results: readonly Result[]): void {
  const word = (isObtained: boolean) => (isObtained ? 'OBTAINED' : 'no');
  table([
    ['', 'Way to encrypt', 'The key', 'The file', 'How'],
    ...results.map((result) => {
      const { arrangement, obtained } = result;
      const number = String(wayIdValues.indexOf(arrangement.way) + 1);
      return [number, wayNames[arrangement.way], word(obtained.material), word(obtained.use), howOf(result)];
    }),
  ]);
  paragraph(
    'The tour did not read memory or change software. The provider could, and would then have key 5 as well.',
  );
}

function howOf({ arrangement, obtained }: Result): string {
  if (obtained.material) return 'the seal on the disk opens the stored key';
  if (obtained.use) return 'the server has the HSMs decrypt';
  return arrangement.way === 'own-server'
    ? 'the bucket has only encrypted data'
    : 'the HSMs refuse, even the earlier password';
}

/** Parties whose answers are all equal share a column. */
export function showComparison({ Parties, Ways }: CompareEncryptionResponse): void {
  const columns = Map.groupBy(
    Parties.map(({ Name }, index) => ({
      Name,
      answers: Ways.map(({ Ratings }) => Ratings[index]?.Answer ?? ''),
    })),
    ({ answers }) => answers.join(),
  );
  const merged = [...columns.values()];
  const heads = merged.map((same) => same.map(({ Name }) => Name.replace(/^The /, '')).join(', '));
  table([
    ['', 'Way to encrypt', ...heads.map((head) => head.charAt(0).toUpperCase() + head.slice(1))],
    ...Ways.map(({ Name }, row) => [
      String(row + 1),
      Name,
      ...merged.map(([first]) => first?.answers[row] ?? ''),
    ]),
  ]);
  const price = ways['key-store'].usd.toLocaleString('en');
  paragraph(
    `Ways 1 to 5 all leave the key with the provider, although the fifth costs $${price} a month on AWS.`,
  );
  paragraph(
    'Your own HSMs keep the key from it, but not the data, unless you disconnect them and stop reading too.',
  );
  paragraph(
    'Only way 8 keeps the provider out while you use the data. Then you must guard your own machine.',
  );
  line();
}
