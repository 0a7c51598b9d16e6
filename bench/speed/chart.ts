/**
 * Draws the results of the speed benchmark as a bar chart in SVG: a row per workload, a column per metric.
 */
import {
  cpuTime,
  describeMachine,
  formatFigure,
  type Metric,
  medianOf,
  PRODUCTION,
  p99Latency,
  type Results,
  type Series,
  seriesByWorkload,
  throughput,
  WITHOUT_BACKUP,
} from './results.ts';

const METRICS = [throughput, p99Latency, cpuTime];
const MARGIN = 16;
const LABEL_WIDTH = 216;
const COLUMN_WIDTH = 196;
const LONGEST_BAR = 132;
const LINE_HEIGHT = 17;
const HEADER_HEIGHT = 52;
const WIDTH = 2 * MARGIN + LABEL_WIDTH + METRICS.length * COLUMN_WIDTH;

const MUTED = 'fill="#59636e"';
const BOLD = 'font-weight="bold"';
const COLORS: Readonly<Record<string, string>> = { [PRODUCTION]: '#0b5cad', [WITHOUT_BACKUP]: '#7fb2e5' };
const PEER_COLOR = '#a8afb7';

const columnX = (column: number): number => MARGIN + LABEL_WIDTH + column * COLUMN_WIDTH;

const text = (x: number, y: number, content: string, attributes = ''): string =>
  `<text x="${x}" y="${y}"${attributes && ` ${attributes}`}>${content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`;

/** Draws one bar per server, on a linear scale from zero. The best figure is bold. */
function drawBars(metric: Metric, all: readonly Series[], x: number, top: number): string[] {
  const values = all.map((series) => medianOf(metric, series));
  const best = formatFigure(metric.isHigherBetter ? Math.max(...values) : Math.min(...values));
  return all.flatMap((series, index) => {
    const value = medianOf(metric, series);
    const figure = formatFigure(value);
    const width = Math.max(1, Math.round((LONGEST_BAR * value) / Math.max(...values)));
    const y = top + (index + 1) * LINE_HEIGHT;
    return [
      ...(index === 0 ? [text(x, top, metric.unitOf(series[0]), MUTED)] : []),
      `<rect x="${x}" y="${y - 10}" width="${width}" height="12" fill="${COLORS[series[0].server] ?? PEER_COLOR}"/>`,
      text(x + width + 5, y, figure, figure === best ? BOLD : ''),
    ];
  });
}

const drawWorkload = (workload: string, all: readonly Series[], top: number): string[] => [
  `<path d="M${MARGIN},${top - LINE_HEIGHT}H${WIDTH - MARGIN}" stroke="#d1d9e0"/>`,
  text(MARGIN, top, workload, BOLD),
  ...all.map(([{ server }], index) => text(MARGIN, top + (index + 1) * LINE_HEIGHT, server)),
  ...METRICS.flatMap((metric, column) => drawBars(metric, all, columnX(column), top)),
];

/** The chart has its own white background, so that it is readable on light and on dark pages. */
export function renderChart(results: Results): string {
  const elements = METRICS.flatMap(({ title, isHigherBetter }, column) => [
    text(columnX(column), 26, title, `${BOLD} font-size="14"`),
    text(columnX(column), 42, `${isHigherBetter ? 'higher' : 'lower'} is better`, MUTED),
  ]);
  let y = HEADER_HEIGHT + LINE_HEIGHT;
  for (const [workload, all] of seriesByWorkload(results)) {
    elements.push(...drawWorkload(workload, all, y));
    y += (all.length + 1) * LINE_HEIGHT + 10;
  }
  const notes = [
    'Lockholm runs with TLS, SSE-KMS and a continuous backup. The other servers have no backup.',
    `Medians of ${results.runs} runs. The best figure of each group is bold, and each group has its own scale.`,
    `${describeMachine(results)}.`,
  ];
  elements.push(...notes.map((note, index) => text(MARGIN, y + 4 + index * LINE_HEIGHT, note, MUTED)));
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${y + notes.length * LINE_HEIGHT + 4}" font-family="sans-serif" font-size="12" fill="#1f2328">`,
    '<title>Throughput, latency and CPU time of Lockholm and other servers</title>',
    '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
    ...elements,
    '</svg>\n',
  ].join('\n');
}
