/** The state file in which a tenant's `lockholm audit verify` records its last successful check. */

import { resolve } from 'node:path';
import { type SavedLogCheck, savedSchema } from '@lockholm/audit-verifier/tenant/saved-state';
import { profileNameOf } from '@lockholm/aws-profiles/resolve';
import { schemaProblems } from '@lockholm/base/text/schema';
import type { ApiClient } from '../../../client/api-client.ts';
import { readState, statePath } from '../../../installation/user-state.ts';
import { Failure } from '../../../terminal/failure.ts';

/**
 * Returns the file's path. The file name contains nothing that the server supplies, so a hostile server
 * cannot make the client start over with a new file.
 */
export function savedPath(state: string | undefined, { endpoint, target }: ApiClient): string {
  const name = `${profileNameOf(target.profile, process.env)}@${endpoint.host}`;
  return state === undefined ? statePath('audit', `${encodeURIComponent(name)}.json`) : resolve(state);
}

export async function readSaved(path: string): Promise<SavedLogCheck | undefined> {
  const saved = await readState<SavedLogCheck>(path);
  if (saved === undefined || schemaProblems(savedSchema, saved).length === 0) return saved;
  throw new Failure(
    `${path} was not written by a tenant’s lockholm audit verify. Name another file with --state.`,
  );
}
