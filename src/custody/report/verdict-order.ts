/** Orders verdicts by how much help an actor needs. */
import type { CellReport, RowReport, VerdictReport } from './report.ts';

/** Returns a rank that grows with the help needed. `not known` follows `alone`, because somebody may have the key. */
function verdictRank({ answer, ways }: VerdictReport): number {
  if (answer === 'alone') return 0;
  if (answer === 'not known') return 1;
  if (answer === 'nobody on record') return 1_000;
  const needs = ways.map((way) => way.needs.reduce((sum, { count }) => sum + count, 0));
  const approved = ways.some(({ approvals }) => approvals !== undefined);
  return (approved ? 2 : 3) + Math.min(...needs, 900);
}

const weakest = (cell: CellReport): number =>
  cell.fromNextStart === undefined
    ? verdictRank(cell)
    : Math.min(verdictRank(cell), verdictRank(cell.fromNextStart));

/** Sorts rows so that the actors that need the least help come first, comparing M, then U, then P. */
export const weakestFirst = <Row extends Pick<RowReport, 'cells'>>(rows: readonly Row[]): readonly Row[] =>
  rows.toSorted((a, b) => {
    for (const question of ['M', 'U', 'P'] as const) {
      const difference = weakest(a.cells[question]) - weakest(b.cells[question]);
      if (difference !== 0) return difference;
    }
    return 0;
  });
