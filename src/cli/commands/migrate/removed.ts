/** The errors for the command line of `lockholm migrate` in version 0.7.0, which copied a whole account. */
import type { CommandUnknownOpts } from 'commander';

const CIPHERTEXTS = 'Use lockholm migrate ciphertexts.';
const NO_POLICIES =
  'Policies are not copied. Write them yourself, and check them with lockholm policy who-can.';

/** The advice for each removed option, which names its replacement. */
const REPLACEMENTS = new Map([
  ['--from', 'Use --source-profile.'],
  ['--only', 'Name one bucket in each run of lockholm migrate objects.'],
  ['--except', 'Name one bucket in each run of lockholm migrate objects, and skip objects with --exclude.'],
  ['--region', 'The Region of each bucket is detected.'],
  ['--plan', 'Use --dryrun.'],
  ['--cutover', 'Stop the applications, copy once more, and set the bucket and key policies yourself.'],
  ['--compare-details', 'lockholm migrate objects always compares metadata, tags and locks.'],
  ['--accept', 'Confirm the plan at the prompt, or with --yes. Deletions need --delete.'],
  ['--policies', NO_POLICIES],
  ['--keep-account', `${NO_POLICIES} For the keys of another account, use --map-key.`],
  ['--key-store', 'Create the keys in the key store yourself, and name them with --map-key.'],
  ['--scan', 'Pass the files and folders to lockholm migrate ciphertexts.'],
  ['--context', CIPHERTEXTS],
  ['--stdin', CIPHERTEXTS],
  ['--version-ids', 'It is an option of lockholm migrate objects.'],
]);

const SUMMARY = `lockholm migrate copies data, and no longer users, policies or keys. It has two commands:
  lockholm migrate objects s3://SOURCE s3://BUCKET --source-profile NAME
  lockholm migrate ciphertexts --help
If a migration of version 0.7.0 is unfinished, its buckets and keys stay closed. Finish it with 0.7.0 before you upgrade the server, or set their policies yourself.
See docs/deployment/migrating-from-aws.md`;

/** Makes the usage errors of `migrate` and its commands say what replaces the removed options. */
export function explainRemovedOptions(migrate: CommandUnknownOpts): void {
  for (const command of [migrate, ...migrate.commands]) {
    const { outputError } = command.configureOutput();
    command.configureOutput({
      outputError(text, write) {
        // `args` has the operands and the unknown options.
        const flags = command.args.map((word) => word.replace(/=.*/s, ''));
        const removed = [...REPLACEMENTS].filter(([flag]) => flags.includes(flag));
        const lacksCommand = command === migrate && flags[0]?.startsWith('-');
        if (removed.length === 0 && !lacksCommand) return outputError?.(text, write);
        const lines = removed.map(([flag, replacement]) => `${flag}: ${replacement}\n`);
        write(`error: ${SUMMARY}\n${lines.join('')}`);
      },
    });
  }
}
