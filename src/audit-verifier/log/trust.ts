import type { VerifierKey } from '@lockholm/base/tlog/note';

/**
 * The public keys that the reader of a log or a report trusts, obtained separately from the evidence being
 * checked.
 */
export interface Trust {
  /**
   * The key with which the server signs its audit log. If it is undefined, a check uses the key that the last
   * check saved, or else the key in the evidence.
   */
  readonly key: VerifierKey | undefined;
  /**
   * The keys of the witnesses (independent services) that must all have cosigned the log's checkpoint, the
   * signed statement of its size and root hash.
   */
  readonly witnesses: readonly VerifierKey[];
}
