/** Formats the results of the speed benchmark as Markdown tables. */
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
 * The README's table: the medians of the production configuration, and its CPU time relative to each peer.
 */
function renderSummary(results: Results): string {
  const metrics = [throughput, p99Latency, cpuTime];
  const rows = seriesByWorkload(results).flatMap(([workload, all]) =>
    all
      .filter(([{ server }]) => server === PRODUCTION)
      .map((ours) => {
        const ratios = all
          .filter(([{ server }]) => !isLockholm(server))
          .map(
            (peer) =>
              `${formatFigure(medianOf(cpuTime, ours) / medianOf(cpuTime, peer))} × ${peer[0].server}`,
          );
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

export const renderTables = (results: Results): string =>
  [
    `${describeMachine(results)}. Runs: ${results.runs}.`,
    'Medians of the production configuration:',
    renderSummary(results),
    renderCeilings(results),
    'Ranges of all servers:',
    renderRanges(results),
  ].join('\n\n');
