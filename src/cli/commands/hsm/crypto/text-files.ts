/** The input and output of `lockholm hsm crypto`. */

import { MAX_PLAINTEXT } from '@lockholm/keys/hsm/client';
import type { LoginOptions } from '../../../hsm-client/login.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { readInput } from '../../../terminal/file-arguments.ts';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { STDIN } from '../../../terminal/secret-input.ts';
import { filterOption } from '../key/key-filter.ts';

/** Adds the options for the key, the input, the output and the additional authenticated data (AAD). */
export const addTextOptions = optionGroup((command) =>
  command
    .addOption(filterOption('--filter').makeOptionMandatory())
    .option('--in <file>', 'the input file, or - for standard input', parsePath, STDIN)
    .option('--out <file>', 'the output file, or - for standard output', parsePath, STDIN)
    .option('--aad <text>', 'additional authenticated data: not secret, and required again to decrypt')
    .option('--aad-file <file>', 'read the additional authenticated data from a file', parsePath),
);

export type TextOptions = LoginOptions & OptionsOf<typeof addTextOptions>;

/**
 * Reads the input and the AAD. Rejects with a Failure if options conflict or the input is too large.
 * `overhead` is the number of bytes by which the input is longer than its plaintext.
 */
export async function readText(options: TextOptions, overhead = 0): Promise<{ text: Buffer; aad: Buffer }> {
  requireCompatibleOptions(options);
  const text = await readInput(options.in);
  if (text.length > MAX_PLAINTEXT + overhead)
    throw new Failure(
      `An HSM takes at most ${MAX_PLAINTEXT / 1024} KiB per call. For more, use a data key and encrypt only that key here.`,
      EXIT_USAGE,
    );
  const { aad, aadFile } = options;
  return { text, aad: aadFile === undefined ? Buffer.from(aad ?? '') : await readInput(aadFile) };
}

function requireCompatibleOptions({ in: input, out, aad, aadFile, passwordFile, json }: TextOptions): void {
  if ([input, aadFile, passwordFile].filter((each) => each === STDIN).length > 1)
    throw new Failure(
      'Only one option can read standard input: name a file with --in or --password-file.',
      EXIT_USAGE,
    );
  if (aad !== undefined && aadFile !== undefined)
    throw new Failure('Give --aad or --aad-file, not both.', EXIT_USAGE);
  if (json && out === STDIN)
    throw new Failure('With --json, specify an output file: --out FILE.', EXIT_USAGE);
}
