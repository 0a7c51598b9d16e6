/** Prints the outcome of the orders, the report's verdicts, the common claims and the cost. */

import { crosswalk } from '../../../src/custody/report/crosswalk.ts';
import { partyWords } from '../../../src/custody/report/party-names.ts';
import type { Report } from '../../../src/custody/report/report.ts';
import { mainActors } from '../../../src/custody/report/words.ts';
import type { Searched } from '../order/search-folder.ts';
import { fact, line, paragraph, table, title } from '../screen.ts';
import type { Result } from './check.ts';
import { subjectIn } from './reports.ts';

export function showSearch({ files, lookedFor, found, openers }: Searched): void {
  paragraph(
    `It reads the data folder, ${files} files, and looks for ${lookedFor.length} things in clear: lines of the file, keys, ` +
      `passwords. ${found.length === 0 ? 'It finds none of them' : `FOUND: ${found.join('; ')}`}. Stored there by design: ${openers.join('; ')}.`,
  );
}

/** One screen: what was obtained, how, and what was not tried. */
export function showServed(results: readonly Result[]): void {
  line();
  const yes = (is: boolean) => (is ? 'OBTAINED' : 'not obtained');
  table([
    ['', 'WAY TO ENCRYPT', 'THE KEY', 'THE FILE'],
    ...results.map(({ arrangement: { number, name }, obtained }) => [
      number,
      name,
      yes(obtained.material),
      yes(obtained.use),
    ]),
  ]);
  line();
  const attempts = results.flatMap(({ arrangement, served }) =>
    served.attempts.map((attempt) => ({ ...attempt, number: arrangement.number })),
  );
  for (const [how, tried] of Map.groupBy(attempts, (attempt) => attempt.how)) {
    const opened = [...new Set(tried.flatMap(({ got, number }) => (got.length > 0 ? number : [])))];
    fact(how, opened.length > 0 ? `opens ${opened.join(', ')}` : (tried[0]?.said ?? ''));
  }
  fact('not tried', [...new Set(results.flatMap(({ served }) => served.notAttempted))].join('; '));
  for (const { arrangement, contradictions } of results)
    for (const contradiction of contradictions) fact(`CONTRADICTION in ${arrangement.number}`, contradiction);
}

export function showTable(results: readonly Result[]): void {
  title('Who can read the file? As `lockholm custody report` answered at that moment:');
  table([
    ['', 'WAY TO ENCRYPT', ...mainActors.map(partyWords)],
    ...results.map(({ arrangement, answers }) => [
      arrangement.number,
      arrangement.name,
      ...mainActors.map((actor) => answers[actor] ?? ''),
    ]),
  ]);
  line();
  paragraph(
    'The report counts what the tour did not try, such as reading memory. Nobody declared anything here, so it assumes the worst: one machine, one user, both the operator’s.',
  );
}

/** Prints the common claim about each arrangement that the tour created, followed by what is true here. */
export function showCrosswalk(results: readonly Result[], reports: ReadonlyMap<Result, Report>): void {
  title('Common claims, and what the tour found:');
  for (const row of crosswalk) {
    const own = results.filter((result) => {
      const report = reports.get(result);
      return report && subjectIn(report, result.arrangement.subject).arrangements.includes(row.arrangement);
    });
    if (own.length === 0) continue;
    const numbers = [...new Set(own.map(({ arrangement }) => arrangement.number))].join(', ');
    paragraph(`${numbers} ${row.arrangement}. Said: “${row.commonlySaid}”`);
    paragraph(row.here, '     ');
  }
}

export function showCost({ cost }: Report): void {
  title('What it costs at AWS’s list price:');
  table(cost.figures.map(({ what, usd, how }) => [`$${usd.toFixed(2)}`.padStart(9), `${what} (${how})`]));
}
