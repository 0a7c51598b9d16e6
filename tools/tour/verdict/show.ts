/** Prints what the orders obtained, the comparison of the options, and the conclusion. */

import { type CompareEncryptionResponse, optionIdValues } from '../../../src/base/aws/shapes/lockholm.ts';
import { optionNames } from '../../../src/custody-report/evaluate/simulate/encryption-option-text.ts';
import { options } from '../../../src/custody-report/evaluate/simulate/encryption-options.ts';
import { TABLE_LIMIT } from '../../../src/custody-rules/limits.ts';
import { line, paragraph, table } from '../common/screen.ts';
import type { Result } from './check.ts';

export function showObtained(results: readonly Result[]): void {
  const word = (isObtained: boolean) => (isObtained ? 'OBTAINED' : 'no');
  table(
    [
      ['', 'Encryption option', 'The key', 'The file', 'How'],
      ...results.map((result) => {
        const { arrangement, obtained } = result;
        const number = String(optionIdValues.indexOf(arrangement.option) + 1);
        return [
          number,
          optionNames[arrangement.option],
          word(obtained.material),
          word(obtained.use),
          howOf(result),
        ];
      }),
    ],
    4,
  );
  paragraph(
    'The tour did not read memory or change software. A real provider could do both, and would then also obtain the key of option 5.',
  );
}

function howOf({ arrangement, obtained }: Result): string {
  if (obtained.material) return 'the seal on the disk decrypts the stored key';
  if (obtained.use) return 'the server asks the HSMs to decrypt';
  return arrangement.option === 'own-server'
    ? 'the bucket has only encrypted data'
    : 'the HSMs refuse even the earlier password';
}

/** Parties whose answers are all equal share a column. */
export function showComparison({ Parties, Options }: CompareEncryptionResponse): void {
  const columns = Map.groupBy(
    Parties.map(({ Name }, index) => ({
      Name,
      answers: Options.map(({ Ratings }) => Ratings[index]?.Answer ?? ''),
    })),
    ({ answers }) => answers.join(),
  );
  const merged = [...columns.values()];
  const heads = merged.map((same) => same.map(({ Name }) => Name.replace(/^The /, '')).join(', '));
  table(
    [
      ['', 'Encryption option', ...heads.map((head) => head.charAt(0).toUpperCase() + head.slice(1))],
      ...Options.map(({ Name }, row) => [
        String(row + 1),
        Name,
        ...merged.map(([first]) => first?.answers[row] ?? ''),
      ]),
    ],
    2,
  );
  paragraph(TABLE_LIMIT);
  const price = options['custom-key-store'].usd.toLocaleString('en');
  paragraph(
    `Options 1 to 5 all leave the key with the provider, although option 5 costs $${price} a month on AWS.`,
  );
  paragraph(
    'With HSMs on your own machine, the provider cannot obtain the key, but can read the data until you disconnect the key store. After that, you cannot read the data either.',
  );
  paragraph(
    'Only option 8 prevents access by the provider while you use the data. You must then secure your own machine.',
  );
  line();
}
