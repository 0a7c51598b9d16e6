/** Formats the results of the speed benchmark as Markdown tables. */
import { readFileSync } from 'node:fs';
import { assertDefined } from '../../src/base/ids.ts';
import { projectPath } from '../harness/paths.ts';
import { median } from '../harness/results.ts';
import {
  backedUpThroughput,
  cpuTime,
  describeMachine,
  formatFigure,
  isLockholm,
  type Metric,
  medianLatency,
  medianOf,
  PRODUCTION,
  p99Latency,
  type Results,
  type Series,
  seriesByWorkload,
  throughput,
} from './results.ts';

export const renderTable = (headings: readonly string[], rows: readonly (readonly string[])[]): string => {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`;
  return [line(headings), `${'|---'.repeat(headings.length)}|`, ...rows.map(line)].join('\n');
};

const medianCell = (metric: Metric, series: Series): string =>
  `${formatFigure(medianOf(metric, series))} ${metric.unitOf(series[0])}`;

function rangeCell(metric: Metric, series: Series): string {
  const values = series.map(metric.measure);
  const ends = new Set([Math.min(...values), Math.max(...values)].map(formatFigure));
  return `${[...ends].join('–')} ${metric.unitOf(series[0])}`;
}

/**
 * Formats our CPU time divided by a peer's: the median of the runs' ratios, and their range. The two are
 * called level if the range, as it is printed, includes 1.
 */
export function ratioCell(ours: Series, peer: Series): string {
  const ratios = ours.map(
    (sample, run) => cpuTime.measure(sample) / cpuTime.measure(assertDefined(peer[run], 'the paired sample')),
  );
  const lowest = formatFigure(Math.min(...ratios));
  const highest = formatFigure(Math.max(...ratios));
  const isLevel = Number(lowest) <= 1 && Number(highest) >= 1;
  const verdict = isLevel ? 'level with' : `${formatFigure(median(ratios))} ×`;
  return `${verdict} ${peer[0].server} (${lowest}–${highest})`;
}

/**
 * The README's table: the medians of the production configuration, and its CPU time relative to each peer.
 */
function renderSummary(results: Results): string {
  const metrics = [throughput, p99Latency, cpuTime];
  const rows = seriesByWorkload(results).flatMap(([workload, all]) =>
    all
      .filter(([{ server }]) => server === PRODUCTION)
      .map((ours) => {
        const ratios = all.filter(([{ server }]) => !isLockholm(server)).map((peer) => ratioCell(ours, peer));
        return [workload, ...metrics.map((metric) => medianCell(metric, ours)), ratios.join(', ')];
      }),
  );
  return renderTable(['Workload', ...metrics.map(({ title }) => title), 'Relative CPU time'], rows);
}

/** The range of every figure over the runs. */
function renderRanges(results: Results): string {
  const metrics = [throughput, medianLatency, p99Latency, cpuTime];
  const rows = seriesByWorkload(results).flatMap(([workload, all]) =>
    all.map((series, index) => [
      index === 0 ? workload : '',
      series[0].server,
      ...metrics.map((metric) => rangeCell(metric, series)),
    ]),
  );
  return renderTable(['Workload', 'Server', ...metrics.map(({ title }) => title)], rows);
}

/** The table of the sizing guide. */
function renderCeilings(results: Results): string {
  const metrics = [throughput, backedUpThroughput];
  const rows = seriesByWorkload(results).flatMap(([workload, all]) =>
    all
      .filter(([{ server }]) => server === PRODUCTION)
      .map((ours) => [workload, ...metrics.map((metric) => medianCell(metric, ours))]),
  );
  return renderTable(['Workload', ...metrics.map(({ title }) => title)], rows);
}

const renderCaption = (results: Results): string =>
  `Measured in ${results.runs} runs, as ${results.caller}, on ${describeMachine(results)}:`;

export const renderTables = (results: Results): string =>
  [renderCaption(results), renderSummary(results), renderCeilings(results), renderRanges(results)].join(
    '\n\n',
  );

const TABLES_BY_PAGE = {
  'README.md': renderSummary,
  'docs/deployment/sizing.md': renderCeilings,
  'docs/internals/measurements.md': renderRanges,
};
const CAPTION_AND_TABLE = /^Measured in \d+ runs.*\n(?:\n\|.*)+/m;

/** Returns the path and text of each page that publishes a table, with that table showing these results. */
export const renderPages = (results: Results): [path: string, text: string][] =>
  Object.entries(TABLES_BY_PAGE).map(([page, render]) => {
    const path = projectPath(page);
    const text = readFileSync(path, 'utf8');
    if (!CAPTION_AND_TABLE.test(text))
      throw new Error(`${page} has no table after a line "Measured in N runs".`);
    return [path, text.replace(CAPTION_AND_TABLE, () => `${renderCaption(results)}\n\n${render(results)}`)];
  });
