/**
 * Parses *next steps*: lines that tell the user what to do next, as in the member `Steps` of Lockholm's API
 * and in the notes of a custody report.
 *
 * A step is one line, because released clients and users' scripts print it as it is. It has one of three
 * forms:
 *
 *     lockholm key rotate alias/orders              a command, which never begins with a capital letter
 *     Give every application a new access key.      an instruction, which always does
 *     Ask the operator to run: lockholm status      an instruction, a colon and a command or its options
 *
 * Only this file parses the format. The parsers do not depend on the wording of an instruction.
 */

export interface NextStep {
  /** The sentence, including the colon before a command. Empty if the step is only a command. */
  readonly instruction: string;
  /** A command line that is quoted for a shell. Empty if the step has none. */
  readonly command: string;
}

const COMMAND_AFTER_COLON = /: (?=lockholm |aws |--)/;

export const parseStep = (step: string): NextStep =>
  /^\p{Lu}/u.test(step) ? parseInstruction(step) : { instruction: '', command: step };

/** Like `parseStep`, for a text that is known not to be only a command. It may begin with any character. */
export function parseInstruction(text: string): NextStep {
  const colon = text.search(COMMAND_AFTER_COLON);
  return colon === -1
    ? { instruction: text, command: '' }
    : { instruction: text.slice(0, colon + 1), command: text.slice(colon + 2) };
}
