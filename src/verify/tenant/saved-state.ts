/**
 * The state that a tenant saves after a successful check of its audit log. The next check uses it to prove
 * that the log has only grown since (docs/internals/formats/evidence.md, "Saved state").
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
