/** Shows progress in one line on standard error, if that is a terminal. */
import type { WriteStream } from 'node:tty';

export interface ProgressLine {
  show(text: string): void;
  /** Clears the line. */
  end(): void;
}

const SHOW_EVERY_MS = 100;

/** Returns a progress line that is redrawn at most every 100 ms, and never if `stream` is not a terminal. */
export function progressLine(stream: WriteStream = process.stderr): ProgressLine {
  if (!stream.isTTY) return { show: () => {}, end: () => {} };
  let last = Number.NEGATIVE_INFINITY;
  const clear = '\r\u001b[K';
  return {
    show(text) {
      const now = performance.now();
      if (now - last < SHOW_EVERY_MS) return;
      last = now;
      stream.write(clear + text.slice(0, stream.columns - 1));
    },
    end: () => void stream.write(clear),
  };
}

/** Formats a percentage, rounded down. A total of 0 gives 100%. */
export const percent = (done: number, total: number): string =>
  `${total === 0 ? 100 : Math.floor((100 * done) / total)}%`;

const UNITS = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

/** Formats a size in binary units, such as `1.5 MiB`. */
export function readableSize(bytes: number): string {
  if (bytes === 1) return '1 byte';
  let size = bytes;
  let unit = 0;
  for (; size >= 1024 && unit < UNITS.length - 1; unit++) size /= 1024;
  return `${unit === 0 ? size : size.toFixed(1)} ${UNITS[unit]}`;
}
