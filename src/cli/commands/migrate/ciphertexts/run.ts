/** The implementation of `lockholm migrate ciphertexts`. */

import { stat } from 'node:fs/promises';
import { counted } from '@lockholm/base/text/counted';
import { Adopter, type Counts } from '@lockholm/migration/ciphertexts/adopter';
import { resolveKeys } from '@lockholm/migration/ciphertexts/keys';
import type { Sides } from '@lockholm/migration/source';
import { problemLines } from '../../../terminal/copy-problems.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { print, printJson } from '../../../terminal/output.ts';
import { progressLine } from '../../../terminal/progress.ts';
import { withSides } from '../sides.ts';
import type { CiphertextOptions } from './options.ts';

const summaryOf = ({ adopted, alreadyOpen }: Counts): string =>
  `${counted(adopted + alreadyOpen, 'ciphertext decrypts', 'ciphertexts decrypt')} here: ${adopted} adopted now, ${alreadyOpen} already.`;

export async function adoptCiphertexts(paths: readonly string[], options: CiphertextOptions): Promise<void> {
  const { mapKey, context, stdin, json } = options;
  if (mapKey === undefined)
    throw new Failure('Map each source key to a key here, with --map-key SOURCE_KEY=KEY.', EXIT_USAGE);
  if (paths.length === 0 && !stdin) throw new Failure('Name files or folders, or add --stdin.', EXIT_USAGE);
  // Check the paths first, so that a typo does not surface at the end of a long run.
  for (const path of paths) await stat(path);

  const progress = progressLine();
  const { counts, problems } = await withSides(options, async (sides) => {
    requireTwoAccounts(sides);
    const job = { ...sides, keys: await resolveKeys(sides, mapKey), context };
    const adopter = new Adopter(job, (counts) => progress.show(summaryOf(counts)));
    await adopter.readPaths(paths);
    if (stdin) await adopter.readLines(process.stdin);
    return adopter;
  }).finally(progress.end);

  if (json) printJson({ ...counts, problems: problems.groups });
  else print([summaryOf(counts), ...problemLines(problems.groups)].join('\n'));
  if (problems.isIncomplete) process.exitCode = EXIT_INCOMPLETE;
}

function requireTwoAccounts({ source, destination }: Sides): void {
  const isSameServer = source.endpoint.url?.origin === destination.endpoint.url?.origin;
  if (isSameServer && source.identity?.account === destination.identity.account)
    throw new Failure('The source is the destination. Name the Lockholm account with --profile.', EXIT_USAGE);
}
