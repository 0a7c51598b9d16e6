import type { VerifierKey } from '../../base/tlog/note.ts';

/** The keys that the reader of a log or a report has from another source than the evidence. */
export interface Trust {
  /** The log's key. Without it, a check uses the saved key, or else the one in the evidence. */
  readonly key: VerifierKey | undefined;
  /** Each of these must have cosigned the checkpoint. */
  readonly witnesses: readonly VerifierKey[];
}
