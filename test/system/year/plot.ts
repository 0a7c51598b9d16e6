/** Draws the samples of a year as an SVG, with one panel each for memory, open files and disk. */
import type { Sample } from './resources.ts';

const MIB = 1024 * 1024;
const [PANEL_WIDTH, LEFT, PLOT_WIDTH, TOP, PLOT_HEIGHT] = [260, 42, 200, 44, 110];
const COLOURS = ['#0b62a4', '#b3541e', '#2e7d32'];

interface Panel {
  readonly title: string;
  readonly unit: number;
  /** The label of each line, by its measure. */
  readonly lines: Partial<Record<keyof Sample, string>>;
}

const PANELS: readonly Panel[] = [
  { title: 'Memory, MiB', unit: MIB, lines: { memory: '' } },
  { title: 'Open files', unit: 1, lines: { openFiles: '' } },
  { title: 'Disk, MiB', unit: MIB, lines: { backup: 'backup', data: 'server', live: 'live data' } },
];

const text = (x: number, y: number, content: string | number, more = ''): string =>
  `<text x="${x}" y="${y}"${more}>${content}</text>`;

/** Rounds up to one significant digit. */
function roundUp(value: number): number {
  const step = 10 ** Math.floor(Math.log10(value));
  return Math.ceil(value / step) * step;
}

function drawPanel({ title, unit, lines }: Panel, samples: readonly Sample[]): readonly string[] {
  const measures = Object.entries(lines) as [keyof Sample, string][];
  const top = roundUp(Math.max(...measures.flatMap(([name]) => samples.map((each) => each[name] / unit))));
  const days = samples.at(-1)?.day ?? 1;
  const [bottom, end] = [TOP + PLOT_HEIGHT, ' text-anchor="end"'];
  const pointOf = (day: number, value: number): string =>
    `${(LEFT + (PLOT_WIDTH * day) / days).toFixed(1)},${Math.round(bottom - (PLOT_HEIGHT * value) / top)}`;
  return [
    text(LEFT, 18, title, ' font-weight="bold"'),
    `<path d="M${LEFT},${TOP}V${bottom}h${PLOT_WIDTH}" fill="none" stroke="#888"/>`,
    text(LEFT - 5, TOP + 4, top, end),
    text(LEFT - 5, bottom + 4, 0, end),
    text(LEFT + PLOT_WIDTH, bottom + 16, `day ${days}`, end),
    ...measures.flatMap(([name, label], i) => {
      const points = samples.map((each) => pointOf(each.day, each[name] / unit)).join(' ');
      const line = `<polyline points="${points}" fill="none" stroke="${COLOURS[i]}"/>`;
      return label ? [line, text(LEFT + 60 * i, 34, label, ` fill="${COLOURS[i]}"`)] : [line];
    }),
  ];
}

export const drawSamples = (samples: readonly Sample[]): string =>
  [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${PANEL_WIDTH * PANELS.length} 180" ` +
      'font-family="sans-serif" font-size="12">',
    '<title>Memory, open files and disk over a year of service</title>',
    '<rect width="100%" height="100%" fill="#fff"/>',
    ...PANELS.flatMap((panel, i) => [
      `<g transform="translate(${PANEL_WIDTH * i})">`,
      ...drawPanel(panel, samples),
      '</g>',
    ]),
    '</svg>\n',
  ].join('\n');
