/**
 * Options for binary input to `lockholm hsm` commands. As in cloudhsm-cli, the input is given in base64 or as
 * a file.
 */

import type { EventEmitter } from 'node:events';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { readInput } from '../terminal/file-arguments.ts';
import { optionGroup, setElsewhere } from '../terminal/options.ts';
import { parsePath } from '../terminal/path-argument.ts';

/**
 * Adds `--data-path` and `--data`, whose value is stored as `inlineData`.
 *
 * This MUST be applied after `addLoginOptions`, because it redefines that group's `--data`, which otherwise
 * names the data folder. In these commands, only LOCKHOLM_DATA or the configuration file names the data
 * folder.
 */
export const addDataOptions = optionGroup((command, what: string) => {
  const folder = command.options.find(({ long }) => long === '--data');
  if (folder === undefined) throw new TypeError('the command has no --data');
  Object.assign(folder, { flags: '--data <base64>', description: `${what}, in base64` });
  const events = command as unknown as EventEmitter;
  events.removeAllListeners('option:data');
  events.on('option:data', (given: string) => command.setOptionValue('inlineData', given));
  return setElsewhere<{ inlineData?: string }>()(command).option(
    '--data-path <file>',
    `${what}, in a file; - is standard input`,
    parsePath,
  );
});

/** Returns the bytes of `OPTION` or of `OPTION-path`. Rejects with a Failure unless exactly one was given. */
export async function readData(
  option: string,
  inline: string | undefined,
  path: string | undefined,
): Promise<Buffer> {
  if (path !== undefined && inline === undefined) return readInput(path);
  if (inline === undefined || path !== undefined)
    throw new Failure(`Give either ${option} BASE64 or ${option}-path FILE.`, EXIT_USAGE);
  const bytes = Buffer.from(inline, 'base64');
  if (bytes.toString('base64') !== inline.replace(/\s/g, ''))
    throw new Failure(`${option} takes base64.`, EXIT_USAGE);
  return bytes;
}
