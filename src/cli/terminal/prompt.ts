/** Prompts on the terminal. Prompts go to standard error, so that standard output has only the result. */
import { openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { ReadStream } from 'node:tty';
import { EXIT_USAGE, Failure } from './failure.ts';

export interface Terminal {
  readonly input: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly output: NodeJS.WritableStream;
}

export const terminal: Terminal = { input: process.stdin, output: process.stderr };
/** The exit code after Ctrl-C: 128 plus the number of SIGINT. */
const INTERRUPTED = 130;

/**
 * Lets a command whose standard input was a pipe still ask its user. It has no effect if the prompts would
 * not be seen, or the process has no terminal.
 */
export function askOnControllingTerminal(): void {
  if (!process.stderr.isTTY) return;
  let input: ReadStream;
  try {
    input = new ReadStream(openSync('/dev/tty', 'r'));
  } catch {
    return;
  }
  // Unreference the stream while it is paused. Unlike standard input, this stream would keep the process
  // alive.
  input.on('pause', () => input.unref()).on('resume', () => input.ref());
  Object.assign(terminal, { input });
}

/** Like `ask`, but does not echo the input. */
export async function askHidden(
  question: string,
  instead: string,
  { input, output }: Terminal = terminal,
): Promise<string> {
  requireTerminal(input, instead);
  output.write(question);
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  try {
    return await readAnswer(createInterface({ input, output: nowhere, terminal: true, historySize: 0 }));
  } finally {
    output.write('\n');
  }
}

/** Prompts for a line. Without a terminal, it rejects with a Failure whose message is `instead`. */
export async function ask(question: string, instead: string, { input, output }: Terminal = terminal) {
  requireTerminal(input, instead);
  output.write(question);
  return readAnswer(createInterface({ input, output, terminal: false }));
}

export function requireTerminal(input: Terminal['input'], instead: string): void {
  if (input.isTTY !== true) throw new Failure(instead, EXIT_USAGE);
}

function readAnswer(lines: ReturnType<typeof createInterface>): Promise<string> {
  return new Promise((resolve, reject) => {
    lines.once('line', (line) => {
      resolve(line);
      lines.close();
    });
    lines.once('SIGINT', () => lines.close());
    lines.once('close', () => reject(new Failure('Cancelled; nothing was done.', INTERRUPTED)));
  });
}
