/** Puts the next step of a custody answer into words. */

import { capitalize, joinWords } from '@lockholm/custody-rules/party-names';
import { setUpAssumption } from '@lockholm/custody-rules/set-up-text';
import type { Assumed, MissingDeclaration, NextStep, NoAdviceReason } from '../../evaluate/results.ts';
import { ASSUMES } from '../report/text.ts';

export interface NextStepText {
  /** The next step as a sentence, or the reason why there is none. Empty for most answers of "No". */
  readonly next: string;
  /** The access or data that the steps take from others. Absent if no change is recommended. */
  readonly impact?: readonly string[];
  /** The commands and manual actions that make up the next step. */
  readonly steps: readonly string[];
}

const noAdviceTexts: Readonly<Record<NoAdviceReason, string>> = {
  'no-access': '',
  'acts-for-you': 'They act for you, so your own policies decide.',
  disclosed: 'A disclosure cannot be undone.',
  'own-jurisdiction-undeclared':
    'Your own jurisdiction is not declared, so every jurisdiction is assumed to apply. Declare it with lockholm custody declare --jurisdiction COUNTRY.',
  'attached-volume':
    'Only encryption inside the guest operating system would improve this. The report cannot detect such encryption.',
  'key-host-access':
    'If that happens, revoke the server’s access on the key host with lockholm machine revoke-access.',
  'needs-order':
    'No change is needed. To leave less for a search to find, see docs/audit/custody-report.md#seizure-by-a-government.',
  'needs-help': 'No change is needed, as long as you do not give them that access.',
  'no-change-helps':
    'The report has found no change that would improve this answer while the data is in use.',
};

export function describeNextStep(step: NextStep): NextStepText {
  switch (step.kind) {
    case 'change': {
      const guidance = step.after ? '' : ` Follow ${joinWords(step.guides)}, and then ask again.`;
      return { next: `${capitalize(step.change)}.${guidance}`, impact: step.impact, steps: step.steps };
    }
    case 'declare':
      return { next: describeMissing(step.missing), steps: [] };
    case 'declare-issuer':
      return describeIssuerStep(step.command, step.needsOperator);
    case 'recover-from-theft':
      return { ...describeTheftSteps(step.steps, step.isDisk), impact: step.impact };
    case 'settle-doubt':
      return { next: step.instruction, steps: [] };
    case 'no-advice':
      return { next: noAdviceTexts[step.reason], steps: [] };
  }
}

/** Returns the assumption that an answer makes because something is not declared, and how to declare it. */
export const describeAssumed = ({ setUp, missing }: Assumed): string | undefined =>
  setUp ? setUpAssumption(setUp) : missing && describeMissing(missing);

function describeMissing({ assumption, command, needsOperator }: MissingDeclaration): string {
  const who = needsOperator ? 'have the operator declare' : 'declare';
  return `${ASSUMES} ${assumption}. If not, ${who} that: ${command}`;
}

const describeIssuerStep = (command: string, needsOperator: boolean): NextStepText =>
  needsOperator
    ? {
        next: `First have the operator declare who runs that issuer, a company or your account: ${command}`,
        steps: [`Ask the operator to run: ${command}`],
      }
    : { next: `First declare who runs that issuer, a company or "us": ${command}`, steps: [command] };

function describeTheftSteps(steps: readonly string[], isDisk: boolean): NextStepText {
  const action = isDisk ? 'Copy it through a snapshot under a new key' : 'Follow the listed steps';
  const next =
    steps.length > 0 ? `${action}, so that the past thief reads nothing new.` : 'Nothing is left to do.';
  return { next: `${next} What was stolen stays exposed permanently.`, steps };
}
