/**
 * Extracts the account, or the public key (age recipient) for a new secret, from approval statements that
 * earlier versions created. A statement is the request that people sign to approve an operator's action.
 * Those versions recorded these facts only in the human-readable sentences of `effects`. Signed statements
 * are never rewritten, so these patterns MUST NOT change when the current sentences are reworded.
 *
 * Requesters choose text that the sentences quote, such as the legal basis of an order. So each pattern
 * applies to one sentence, is anchored at its start, and has no free text before the value that it captures.
 * Vectors: test/vectors/approval-accounts.json and test/vectors/inherited/approved-access-key.json.
 */

import type { Statement } from './actions.ts';

/** The first sentence of each operation whose input had no `AccountId` up to version 0.5.0. */
const ACCOUNT_SENTENCES: ReadonlyMap<string, RegExp> = new Map([
  ['DelayOrderNotice', /^Account (\d{12}) gets notice of order /],
  ['ProduceOrder', /^Content of account (\d{12}) is decrypted for /],
  ['ResetKeyPolicy', /^Replace the policy of arn:aws:kms:[a-z0-9-]+:(\d{12}):key\//],
  [
    'UpdateAccessKey',
    /^Activate access key [A-Z0-9]+\. Anyone who ever had its secret can then act as arn:aws:iam::(\d{12}):/,
  ],
]);

/** The second sentence of `CreateAccessKey`. */
const RECIPIENT_SENTENCE = /^Encrypt it to the account's age recipient, (age1[a-z0-9]+)\.$/;

/** Returns the account of a statement whose input lacks `AccountId`, or undefined if it names none. */
export const earlierAccount = ({ operation, effects }: Statement): string | undefined =>
  ACCOUNT_SENTENCES.get(operation)?.exec(effects[0] ?? '')?.[1];

/**
 * Returns the age recipient of a `CreateAccessKey` whose stored record lacks the member `recipient`, as in
 * version 0.4.0.
 */
export const earlierRecipient = ({ effects }: Statement): string | undefined =>
  RECIPIENT_SENTENCE.exec(effects[1] ?? '')?.[1];
