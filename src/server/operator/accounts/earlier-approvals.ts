/** Reads the approved actions that 0.3.0 and 0.4.0 stored. Those rows are never deleted or rewritten. */

import type { Statement } from '../../../verify/approvals/actions.ts';

/** Stored rows have this sentence, so it MUST NOT follow a rewording of the one that approvers read now. */
const ENCRYPTION = /^Encrypt it to the account's age recipient, (age1[a-z0-9]+)\.$/;

/**
 * Returns the recipient of a `CreateAccessKey` whose row lacks the member `recipient`. The requester chooses
 * names that other sentences quote, so the whole sentence must match.
 */
export const earlierRecipient = ({ effects }: Pick<Statement, 'effects'>): string | undefined =>
  effects.flatMap((effect) => ENCRYPTION.exec(effect)?.[1] ?? []).at(0);
