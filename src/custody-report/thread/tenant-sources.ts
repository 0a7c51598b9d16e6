/** Prepares a tenant's custody report: restricts the sources, and limits the size of each question. */

import type { AccountId } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import type { Collected } from '../collect/index.ts';
import type { FoundSubject } from '../collect/subjects.ts';
import type { ReporterParts } from '../evaluate/index.ts';
import { type ClusterParts, restrictSources } from '../sources/thread.ts';

export interface ServerSources {
  readonly all: ReporterParts;
  readonly clusters: ClusterParts;
}

/** Returns the parts of a report that shows only what `account` may see. */
export async function tenantSources(
  { all, clusters }: ServerSources,
  account: AccountId,
): Promise<ReporterParts> {
  return {
    ...(await restrictSources(all, clusters, account)),
    // A tenant learns the audit log's size only from the checkpoint (the log's signed hash), which is public.
    // So the audit log itself (`journal`) appears empty.
    tree: all.tree,
    journal: { size: 0, catchUp: async () => {}, read: async function* () {} },
    admit: async (found, collected) => {
      requireEvaluable(found, collected);
      await yieldIfDue();
    },
  };
}

/**
 * Limits on a tenant's question. An evaluation blocks all other questions, and its time grows faster than the
 * numbers of facts (inputs of the custody rules) and of other accounts, both of which tenants control.
 */
const MAX_FACTS = 500;

const MAX_EXTERNAL_PRINCIPALS = 20;

function requireEvaluable({ name, account, under }: FoundSubject, { facts }: Collected): void {
  if (under.some(({ key }) => key !== undefined && key.account !== account))
    throw new SubjectError(
      `${name} is under a key of another account: ask that account about the key, or ask the operator`,
    );
  const outsiders = facts.facts.filter((fact) => fact.fact === 'party' && fact.kind === 'other-account');
  if (facts.facts.length > MAX_FACTS || outsiders.length > MAX_EXTERNAL_PRINCIPALS)
    throw new SubjectError(
      `${name} involves too many keys or people: ask about single objects, or ask the operator`,
    );
}
