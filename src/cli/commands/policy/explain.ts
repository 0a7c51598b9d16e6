/**
 * `lockholm policy explain`: finds a request in the audit log, and shows the policy statements that decided
 * it.
 */

import type { Command } from 'commander';
import type { DecidingStatement } from '../../../base/aws/call.ts';
import { policyKindNames } from '../../../policy/explain.ts';
import { isOwnerCopy, type JournalEntry } from '../../../server/platform/audit/contract.ts';
import {
  type DecisionExplanation,
  explainDecision,
} from '../../../server/platform/audit/decision-explanation.ts';
import { parseEnvelope } from '../../../verify/log/entry.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { printJson, printLines } from '../../terminal/output.ts';
import { lastEntries } from '../audit/journal.ts';
import { addJournalAdvice } from '../audit/tail.ts';

export function registerExplain(policy: Command): void {
  const command = policy
    .command('explain')
    .summary('Explain why a request was allowed or denied')
    .description(
      'Explain why a request was allowed or denied. The output shows the deciding statement, or the permission that was missing.',
    )
    .argument('[id]', 'a request ID or an event ID (default: the last denied request)');
  addServerOptions(command).action(async (id, { data, json }) => {
    await addJournalAdvice(async () => {
      const found = await findRequest(data, id);
      if (json) printJson(found);
      else printLines([...headOf(found), ...reasonsOf(found)]);
    });
  });
}

/**
 * Explains the request with this id, or else the last denied request. Rejects with a Failure if the audit log
 * has no such request.
 */
async function findRequest(data: string, id: string | undefined): Promise<DecisionExplanation> {
  const matches = (entry: JournalEntry): boolean => {
    const envelope = parseEnvelope(entry);
    // A cross-account request is logged twice. Use the event in the caller's account.
    if (isOwnerCopy(envelope)) return false;
    if (id !== undefined) return envelope.id === id || envelope.requestId === id;
    return envelope.errorCode !== undefined && explainDecision(entry).Outcome === 'refused';
  };
  const [entry] = (await lastEntries(data, matches, 1)).entries;
  if (entry !== undefined) return explainDecision(entry);
  throw new Failure(
    id === undefined ? 'No request was refused.' : `The audit log has no event and no request ${id}.`,
  );
}

/**
 * Returns the heading. A refused request's error is omitted, because the reasons that follow are more
 * precise.
 */
const headOf = ({ Time, Event, Principal, RequestId, Outcome, Error: error }: DecisionExplanation) => [
  `${Time}  ${Event} by ${Principal ?? '(erased)'}, request ${RequestId}`,
  ...(error === undefined || Outcome === 'refused' ? [] : [error]),
  '',
];

function reasonsOf({
  Outcome,
  Action,
  Resource,
  Missing,
  Statements,
}: DecisionExplanation): readonly string[] {
  if (Outcome === 'fixed') return ['A fixed rule decided this request, not a policy.'];
  if (Outcome === 'allowed') return ['These statements allowed it:', ...Statements.map(nameOf)];
  const what = `${Action} on ${Resource}`;
  if (Missing === undefined)
    return Statements.length === 0
      ? [`A policy of another account denies ${what}. Only that account can see the statement.`]
      : [`${what} is denied by:`, ...Statements.flatMap(detailsOf)];
  return [
    `No ${policyKindNames[Missing]} allows ${what}.`,
    ...(Statements.length === 0 ? [] : ['It would be allowed under other conditions by:']),
    ...Statements.flatMap(detailsOf),
  ];
}

const nameOf = ({ kind, policy, statement }: DecidingStatement): string =>
  kind === 'grant'
    ? '  a grant of the key'
    : `  statement ${statement} of ${policy === undefined ? "the resource's policy" : `the policy ${policy}`}`;

const detailsOf = (statement: DecidingStatement): readonly string[] => [
  '',
  nameOf(statement),
  ...(statement.unmet ?? []).map((condition) => `  not fulfilled: ${condition}`),
  ...(statement.text === undefined ? [] : indented(statement.text)),
];

const indented = (text: string): readonly string[] =>
  JSON.stringify(JSON.parse(text), null, 2)
    .split('\n')
    .map((line) => `  ${line}`);
