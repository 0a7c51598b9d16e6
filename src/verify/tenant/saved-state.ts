/**
 * The state that a tenant keeps from its last successful check: docs/internals/formats/evidence.md, "Saved
 * state".
 */
import Type, { type Static } from 'typebox';
import { replaySchema } from '../approvals/saved-replay.ts';

export const savedSchema = Type.Object({
  v: Type.Literal(1),
  account: Type.String(),
  key: Type.String(),
  note: Type.String(),
  digest: Type.Object({ leaf: Type.String(), to: Type.Integer() }),
  replay: Type.Optional(replaySchema),
});
export type Saved = Static<typeof savedSchema>;
