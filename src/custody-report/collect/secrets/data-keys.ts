/**
 * Counts the data keys that KMS has returned in plaintext, for the custody report. Those keys are beyond the
 * server's control.
 */

import { recorded, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact } from '@lockholm/custody-rules/facts';
import type { KeyOutputs } from '@lockholm/platform/audit/views/key-outputs';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Sources } from '../../sources/index.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import type { Warning } from '../shared/notes.ts';

/**
 * Counts the ciphertexts, data keys and plaintexts that each KMS key has returned, from the audit log. SSE-S3
 * root keys are skipped, because they have no audit events.
 */
export async function keyOutputsOf(
  sources: Sources,
  keys: readonly KeyHistory[],
): Promise<ReadonlyMap<string, KeyOutputs>> {
  const counted = keys
    .filter(({ name }) => name !== undefined)
    .map(async ({ nameInFacts }) => [nameInFacts, await sources.keyOutputs(nameInFacts)] as const);
  return new Map(await Promise.all(counted));
}

/**
 * Returns a warning if part of the audit log is unreadable. That affects all keys, so the warning names no
 * key.
 */
export async function auditLogWarnings({
  keyOutputs,
}: Pick<Sources, 'keyOutputs'>): Promise<readonly Warning[]> {
  // The empty ARN matches no key, and only tests the audit log. Ignore damage, because answers that need no
  // counts must not fail.
  const outputs = await keyOutputs('').catch(ignoreDamage);
  return outputs?.isIncomplete ? [{ kind: 'unreadable-audit-log' }] : [];
}

/**
 * Returns facts for the custody rules that state how many plaintext data keys each principal received from
 * each key.
 */
export const dataKeyFacts = (keyOutputs: ReadonlyMap<string, KeyOutputs>): readonly Fact[] =>
  [...keyOutputs].flatMap(([key, { dataKeys }]) =>
    [...dataKeys].flatMap(([principal, n]) =>
      withBasis(recorded('journal'), { fact: 'handed', key, principal, n }),
    ),
  );
