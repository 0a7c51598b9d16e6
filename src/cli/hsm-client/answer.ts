/**
 * Prints the results of `lockholm hsm` commands, as text or, with `--json`, in cloudhsm-cli's format
 * `{error_code, data}`.
 */
import type { Command, OptionValues } from 'commander';
import { EXIT_FAILURE, EXIT_INCOMPLETE, Failure } from '../terminal/failure.ts';
import { print, printJson } from '../terminal/output.ts';
import { describeUnreached, UNREACHED_HELP, type Unreached } from './unreached.ts';

export interface Answer {
  readonly data: unknown;
  /** The text to print, or a function that prints it. */
  readonly text: string | (() => void);
  /** Default: 0. */
  readonly exitCode?: number;
}

/** The result of a command that changes the cluster. */
export interface ChangeAnswer {
  readonly data: object;
  readonly text: string;
  /** The HSMs of the cluster that have not confirmed the change. */
  readonly unreached: Unreached;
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
    const run = async () => {
      const answer = await work(options, ...command.processedArgs);
      if (answer.exitCode !== undefined) process.exitCode = answer.exitCode;
      return answer;
    };
    if (options.json) await inJson(run);
    else show((await run()).text);
  });
}

/**
 * Like `setAnswerAction`, for a change that may not reach every HSM of the cluster. If it does not, the
 * command lists those HSMs (`not-reached` in JSON) and exits with 3.
 */
export function setChangeAction<
  Args extends unknown[],
  Options extends OptionValues,
  Inherited extends OptionValues,
>(
  command: Command<Args, Options, Inherited>,
  work: NoInfer<(options: Options, ...args: Args) => Promise<ChangeAnswer>>,
): void {
  command.addHelpText('after', UNREACHED_HELP);
  setAnswerAction(command, async (options, ...args) => {
    const { data, text, unreached } = await work(options, ...args);
    if (unreached.members.length === 0) return { data, text };
    return {
      data: { ...data, 'not-reached': unreached.members },
      text: `${text}\n${describeUnreached(unreached)}`,
      exitCode: EXIT_INCOMPLETE,
    };
  });
}

function show(text: Answer['text']): void {
  if (typeof text === 'function') text();
  else print(text);
}

async function inJson(run: () => Promise<Answer>): Promise<void> {
  try {
    const { data } = await run();
    printJson({ error_code: process.exitCode ?? 0, data });
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    printJson({ error_code: error.exitCode || EXIT_FAILURE, data: error.message });
    process.exitCode = error.exitCode;
  }
}
