/**
 * The step of `lockholm recover` for database rows that contradict the audit log, and for damaged data that
 * has no intact copy. Such rows may have been changed, rolled back or deleted outside the server.
 */

import { printable } from '@lockholm/base/text/printable';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { writeRequest } from '../../client/approval-request.ts';
import { commandLine, configuredCommandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import type { Step } from '../../restore/step.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';

type Found = OperatorOutput<'CheckRows'>;

export const RESTART = 'Restart the server, or every node.';

/**
 * Returns the step, or undefined if nothing is wrong. Rows are restored from the backup first, so that
 * nothing is accepted or discarded unnecessarily. `inspected` is the value of `--rows`: the hash of the list
 * of rows that the operator has reviewed.
 */
export function findRowStep(data: string, found: Found, inspected: string | undefined): Step | undefined {
  const { Count, Incomplete, LostEntries, Rows, Digest } = found;
  if (Count === 0 && !Incomplete && LostEntries.length === 0) return undefined;
  const command = commandLine({ data }, 'recover', '--rows', Digest, '--yes');
  // Require the digest of the list that the operator saw, because other rows may have been rolled back since.
  const requireInspected = (verb: string): void => {
    const next = found.IsBackupUnavailable
      ? 'The backup may have good copies.'
      : `Look at the list, and then run: ${command}`;
    if (inspected !== Digest) throw new Failure(`No row was ${verb}. ${next}`);
  };
  const step = Rows.some(({ InBackup }) => InBackup) ? putBack : accept;
  const { remedy, run } = step(data, found, requireInspected);
  const wait = `Make the backup available, and run this command again. If it is permanently lost, see docs/operations/recovery.md#rows-are-refused; the digest is ${Digest}.`;
  const mayHaveCopies = found.IsBackupUnavailable && inspected !== Digest;
  return { finding: findingOf(found), remedy: mayHaveCopies ? wait : `${remedy} It needs: ${command}`, run };
}

const findingOf = ({
  Corruption,
  Count,
  Incomplete,
  IsBackupUnavailable,
  LostEntries,
  Rows,
}: Found): string =>
  [
    `Rows that are damaged or contradict the audit log: ${Count}${Incomplete ? ', and perhaps others' : ''}.`,
    ...Rows.map(({ Kind, Table, Id, InBackup }) =>
      printable(`  ${Kind}: ${Table} ${Id}${InBackup ? ' (in the backup)' : ''}`),
    ),
    ...LostEntries.map((name) => `  damaged: ${name}`),
    ...(IsBackupUnavailable ? ['The backup could not be read, and may have these rows.'] : []),
    Corruption === undefined
      ? 'Find out who can write to the database.'
      : `The database is corrupt: ${Corruption}`,
  ].join('\n');

type RowStep = (
  data: string,
  found: Found,
  requireInspected: (verb: string) => void,
) => Pick<Step, 'remedy' | 'run'>;

/** Returns the step that restores rows from the backup. */
const putBack: RowStep = (data, { Digest, RecoveryMode, Count, Corruption }, requireInspected) => ({
  remedy: 'This puts back the rows that the backup has in their current state.',
  async run({ request }) {
    if (request !== undefined) throw new Failure('Putting rows back needs no approval. Leave out --request.');
    requireInspected('put back');
    const done = await callOperator(data, 'PutBackRows', { Digest });
    if (Corruption !== undefined)
      throw new Failure(`Rows put back: ${done.Count}. The database is still corrupt: ${Corruption}`);
    const again = ` For the others, run: ${configuredCommandLine(data, 'recover')}`;
    const next = done.Count < Count ? again : RecoveryMode ? ` ${RESTART}` : '';
    printNotice(`Rows put back: ${done.Count}.${next}`);
    return next === '';
  },
});

/** Says what to consider before accepting the rows. */
const alternativeText = ({ IsKept, RestoreCommand = 'docs/operations/recovery.md' }: Found): string =>
  IsKept
    ? 'This database was kept with --keep, and is older than the audit log. Only the backup repository that was ahead of it can have its later changes.\n' +
      `If you need those changes, or if nobody chose --keep, stop the server, and run this with that repository: ${RestoreCommand}`
    : `First look for the right rows in a backup from before the damage: ${RestoreCommand}`;

/** Returns the step that accepts the rows as they are, and discards what is damaged. */
const accept: RowStep = (data, found, requireInspected) => ({
  remedy:
    `${alternativeText(found)}\n` +
    'The last resort uses the rows as they are, and discards what is damaged, which may delete keys and undo revocations.',
  async run(options) {
    const { Digest, IsKept, LostEntries } = found;
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'AcceptRows', { Digest }, options)) return false;
    requireInspected('accepted');
    const accepted = await callOperator(data, 'AcceptRows', { Digest });
    const next = IsKept
      ? `Then run: ${configuredCommandLine(data, 'recover')}`
      : 'Then repeat the changes that were undone.';
    printNotice(`Rows accepted: ${accepted.Count}. ${RESTART} ${next}`);
    if (LostEntries.length > 0)
      printNotice(
        `While it is stopped, replace the lost entries with placeholders: ${commandLine({ data }, 'audit', 'repair', '--yes')}`,
      );
    process.exitCode = EXIT_INCOMPLETE;
    return true;
  },
});
