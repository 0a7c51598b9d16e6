import type { VerifierKey } from '../../base/tlog/note.ts';

/**
 * The public keys that the reader of a log or a report trusts, obtained separately from the evidence being
 * checked.
 */
export interface Trust {
  /**
   * The log's key. If it is undefined, a check uses the key that the last check saved, or else the key in the
   * evidence.
   */
  readonly key: VerifierKey | undefined;
  /** The witnesses that must all have cosigned the checkpoint. */
  readonly witnesses: readonly VerifierKey[];
}
