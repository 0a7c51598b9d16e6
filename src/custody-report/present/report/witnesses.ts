/**
 * The custody report's statements about how far the audit log can be trusted. A checkpoint is a signed hash
 * of the log, and a witness is an external server that cosigns checkpoints, so that removed entries are
 * detected.
 */

import { toIsoTime } from '@lockholm/custody-rules/basis';
import { joinWords } from '@lockholm/custody-rules/party-names';
import type { Report, ReportCheckpoint } from '../../evaluate/results.ts';

export interface LogFacts {
  readonly checkpoint?: ReportCheckpoint;
  readonly warnings: readonly string[];
}

/**
 * Describes how far the checkpoint is behind the report. A tenant's report lacks the log's size, and gets
 * only the time.
 */
export function checkpointAge({ time, journalEntries, checkpoint }: Report['validAt']): string {
  if (checkpoint === undefined) return 'of unknown age';
  const seconds = Math.max(0, Math.ceil((Date.parse(time) - Date.parse(checkpoint.time)) / 1000));
  const entries = journalEntries - Number(checkpoint.note.split('\n')[1]);
  return `${seconds} s${entries > 0 ? ` and ${entries} entries` : ''} behind this report`;
}

/**
 * Describes how the witnesses protect the log. Witnesses never change the report's statement on who would
 * notice an access, because the operator may run them.
 */
export function witnessSentence(validAt: Report['validAt']): string {
  const names = validAt.checkpoint?.witnesses ?? [];
  const protection =
    names.length === 0
      ? 'No witness confirms the log, so only a checkpoint that you saved would reveal a removed entry.'
      : `The log is cosigned by ${joinWords(names)} up to a checkpoint ${checkpointAge(validAt)}. ` +
        'That would reveal a later removal of the entries that it covers; a witness that the operator runs proves nothing.';
  return `${protection} An entry that is dropped before the next checkpoint, or never written, goes unnoticed.`;
}

/** Returns a note on how far the log can be trusted at `now`, if only the log would show an access. */
export const witnessNotes = (
  { isOnlyInLog }: { readonly isOnlyInLog?: boolean },
  log: LogFacts,
  now: number,
): readonly string[] =>
  isOnlyInLog ? [witnessSentence({ ...log, time: toIsoTime(now), journalEntries: 0, logHead: '' })] : [];
