/**
 * The schema of the state that a check of approvals (replay.ts) saves, so that the next check can continue
 * from it.
 */
import Type, { type Static } from 'typebox';

export const replaySchema = Type.Object({
  inForce: Type.Optional(Type.String()),
  enacted: Type.Array(Type.String()),
  stated: Type.Optional(Type.String()),
  replaced: Type.Optional(Type.Record(Type.String(), Type.Number())),
  isWhole: Type.Boolean(),
  spent: Type.Record(Type.String(), Type.String()),
  orders: Type.Array(Type.String()),
});
/** The state of the replay of approvals, from which a later check continues. */
export type SavedReplay = Static<typeof replaySchema>;
