/**
 * The output of `lockholm hsm` commands: text, or with --json the form of cloudhsm-cli, `{error_code, data}`.
 */
import type { Command, OptionValues } from 'commander';
import { EXIT_FAILURE, Failure } from '../failure.ts';
import { print, printJson } from '../output.ts';

export interface Answer {
  readonly data: unknown;
  /** The text to print, or a function that prints it. */
  readonly text: string | (() => void);
}

/**
 * Sets a command's action: it calls `work` with the options and arguments, and prints the result as text or
 * JSON.
 */
export function setAnswerAction<
  Args extends unknown[],
  Options extends OptionValues,
  Inherited extends OptionValues,
>(
  command: Command<Args, Options, Inherited>,
  work: NoInfer<(options: Options, ...args: Args) => Promise<Answer>>,
): void {
  command.action(async () => {
    const options = command.opts();
    const run = () => work(options, ...command.processedArgs);
    if (options.json) await inJson(run);
    else show((await run()).text);
  });
}

function show(text: Answer['text']): void {
  if (typeof text === 'function') text();
  else print(text);
}

async function inJson(run: () => Promise<Answer>): Promise<void> {
  try {
    printJson({ error_code: 0, data: (await run()).data });
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    printJson({ error_code: error.exitCode || EXIT_FAILURE, data: error.message });
    process.exitCode = error.exitCode;
  }
}
