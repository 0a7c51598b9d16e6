/** Prompts on the terminal. Prompts go to standard error, so that standard output has only the result. */
import { openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { ReadStream } from 'node:tty';
import { messageOf } from '@lockholm/base/errors';
import { printableLines } from '@lockholm/base/text/printable';
import { EXIT_USAGE, Failure } from './failure.ts';

export interface Terminal {
  readonly input: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly output: NodeJS.WritableStream;
}

export const terminal: Terminal = { input: process.stdin, output: process.stderr };
/** The exit code after Ctrl-C: 128 plus the number of SIGINT. */
const INTERRUPTED = 130;
const cancelled = (): Failure => new Failure('Cancelled; nothing was done.', INTERRUPTED);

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

/** Converts an answer. If the answer is invalid, it throws an error whose message is shown to the user. */
type ParseAnswer<T> = (answer: string) => T;

/**
 * Prompts for a line until `parse` accepts it. Spaces around the line are removed. Rejects with Failure if
 * the user cancels, or with the message `instead` if there is no terminal.
 */
export const ask = <T>(question: string, instead: string, parse: ParseAnswer<T>, on = terminal): Promise<T> =>
  askUntilValid(readVisible, question, instead, parse, on);

/** Like `ask`, but does not echo the input, and keeps its spaces. Errors MUST NOT quote the answer. */
export const askHidden = <T>(
  question: string,
  instead: string,
  parse: ParseAnswer<T>,
  on = terminal,
): Promise<T> => askUntilValid(readHidden, question, instead, parse, on);

/** Asks for consent, which takes the whole word `yes`. An empty answer means no. Rejects like `ask`. */
export const askYesOrNo = (question: string, instead: string, on = terminal): Promise<boolean> =>
  ask(question, instead, parseConsent, on);

function parseConsent(answer: string): boolean {
  if (answer === 'yes') return true;
  if (['', 'n', 'no'].includes(answer.toLowerCase())) return false;
  throw new Error('Type the whole word yes, in lower case, or no.');
}

async function askUntilValid<T>(
  read: (question: string, on: Terminal) => Promise<string>,
  question: string,
  instead: string,
  parse: ParseAnswer<T>,
  on: Terminal,
): Promise<T> {
  requireTerminal(on.input, instead);
  for (;;) {
    // Readline would wait forever on an input that has already ended.
    if (!on.input.readable) throw cancelled();
    const answer = await read(question, on);
    try {
      return parse(answer);
    } catch (error) {
      on.output.write(`${printableLines(messageOf(error))}\n`);
    }
  }
}

async function readVisible(question: string, { input, output }: Terminal): Promise<string> {
  const lines = createInterface({ input, output, terminal: false });
  // The terminal turns Ctrl-C into a signal here. Handle it, so that the command can clean up and report what
  // it has changed so far.
  const cancel = () => lines.close();
  process.once('SIGINT', cancel);
  output.write(question);
  try {
    return (await readAnswer(lines)).trim();
  } catch (error) {
    output.write('\n');
    throw error;
  } finally {
    process.off('SIGINT', cancel);
  }
}

async function readHidden(question: string, { input, output }: Terminal): Promise<string> {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  // Switch the terminal to raw mode before the question appears. Until then, the terminal would echo a
  // secret, and Ctrl-D would be lost.
  const lines = createInterface({ input, output: nowhere, terminal: true, historySize: 0 });
  output.write(question);
  try {
    return await readAnswer(lines);
  } finally {
    output.write('\n');
  }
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
    lines.once('close', () => reject(cancelled()));
  });
}
