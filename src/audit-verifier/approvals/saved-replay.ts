/**
 * The schema of the state that a check of multi-party approvals in the audit log (replay.ts) saves, so that
 * the next check can continue from it. Sets of approval rules are identified by their hashes.
 */
import Type, { type Static } from 'typebox';

export const replaySchema = Type.Object({
  /** The rules in force, if they are known. */
  inForce: Type.Optional(Type.String()),
  /** All rules that have been in force, oldest first. */
  enacted: Type.Array(Type.String()),
  /** The rules that the last digest (a log entry that summarizes an account's entries) stated. */
  stated: Type.Optional(Type.String()),
  /** When each former set of rules was replaced, in milliseconds since the Unix epoch. */
  replaced: Type.Record(Type.String(), Type.Number()),
  /** Whether the checks have covered every entry since the account was created, or since the first rules. */
  isWhole: Type.Boolean(),
  /** The id of the event that used each approval, keyed by `<account>/<approval id>`. */
  spent: Type.Record(Type.String(), Type.String()),
  /** The ids of the approved legal orders. */
  orders: Type.Array(Type.String()),
});
/** The state of the replay of approvals, from which a later check continues. */
export type SavedReplay = Static<typeof replaySchema>;
