/** The state that a tenant keeps from its last successful check: docs/internals/formats/evidence.md, "Saved state". */
import { resolve } from 'node:path';
import Type, { type Static } from 'typebox';
import { schemaProblems } from '../../../base/text/schema.ts';
import type { ApiClient } from '../../api-client.ts';
import { Failure } from '../../failure.ts';
import { readState, statePath } from '../../user-state.ts';

const replaySchema = Type.Object({
  inForce: Type.Optional(Type.String()),
  enacted: Type.Array(Type.String()),
  stated: Type.Optional(Type.String()),
  replaced: Type.Optional(Type.Record(Type.String(), Type.Number())),
  isWhole: Type.Boolean(),
  spent: Type.Record(Type.String(), Type.String()),
  orders: Type.Array(Type.String()),
});
/** The state of the replay of approvals, from which `--new` continues. */
export type SavedReplay = Static<typeof replaySchema>;

const schema = Type.Object({
  v: Type.Literal(1),
  account: Type.String(),
  key: Type.String(),
  note: Type.String(),
  digest: Type.Object({ leaf: Type.String(), to: Type.Integer() }),
  replay: Type.Optional(replaySchema),
});
export type Saved = Static<typeof schema>;

/** The name comes from nothing that the server says, so a server cannot make its client start afresh. */
export function savedPath(state: string | undefined, { endpoint, target }: ApiClient): string {
  const name = `${target.profile ?? (process.env.AWS_PROFILE || 'default')}@${endpoint.host}`;
  return state === undefined ? statePath('audit', `${encodeURIComponent(name)}.json`) : resolve(state);
}

export async function readSaved(path: string): Promise<Saved | undefined> {
  const saved = await readState<Saved>(path);
  if (saved === undefined || schemaProblems(schema, saved).length === 0) return saved;
  throw new Failure(
    `${path} was not written by a tenant’s lockholm audit verify. Name another file with --state.`,
  );
}
