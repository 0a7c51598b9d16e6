/**
 * Compares a custody report on AWS with an earlier one (the baseline), so that a check can fail only on
 * regressions. Uncertainty never hides a regression: anything that the baseline could not read counts as new,
 * and anything that the current report cannot read never counts as improved.
 *
 * A resource's "level" is the report's answer to whether AWS can read it. A "finding" is a reported problem,
 * such as public access.
 */
import { type Level, levelText } from '@lockholm/custody-rules/levels';
import { protections } from '../collect/keys.ts';
import { explainWidening } from '../collect/permissions.ts';
import type { AccountSurvey } from '../collect/survey.ts';
import { protectionText } from './encryption-setups.ts';
import { type AwsFinding, type FindingKind, resourceName } from './findings.ts';
import { type AwsInventory, type EvaluatedResource, hasUnknownKeys } from './inventory.ts';

const changeKinds = ['worse', 'new', 'better', 'gone'] as const;

export interface Change {
  readonly change: (typeof changeKinds)[number];
  readonly arn: string;
  readonly text: string;
  /** Set if a resource changed: its current answer level, or its last level if the resource is gone. */
  readonly level?: Level;
  /** Set if a finding changed. */
  readonly finding?: FindingKind;
}

export interface Comparison {
  /** The time of the baseline. */
  readonly at: string;
  /** The changes, in the order worse, new, better, gone. */
  readonly changes: readonly Change[];
}

/** The part of a report that a comparison reads. */
interface ComparedReport extends AwsInventory {
  readonly at: string;
  readonly accounts: readonly Pick<AccountSurvey, 'id' | 'regions'>[];
  readonly findings: readonly AwsFinding[];
  /** The kinds of finding that may be missing, because something could not be examined. */
  readonly mayHide: readonly FindingKind[];
}

export const isRegression = ({ change }: Change): boolean => change === 'new' || change === 'worse';

export function compareReports(before: ComparedReport, now: ComparedReport): Comparison {
  const changes = [...compareFindings(before, now), ...compareResources(before, now)];
  const rank = ({ change }: Change) => changeKinds.indexOf(change);
  return { at: before.at, changes: changes.sort((a, b) => rank(a) - rank(b)) };
}

function compareResources(before: ComparedReport, now: ComparedReport): readonly Change[] {
  const identify = ({ kind, arn }: EvaluatedResource) => `${kind} ${arn}`;
  const earlier = new Map(before.resources.map((each) => [identify(each), each]));
  const words = ({ protection }: EvaluatedResource) => protectionText[protection].name;
  const describe = (change: Change['change'], each: EvaluatedResource, was?: EvaluatedResource): Change => ({
    change,
    arn: each.arn,
    text: `${resourceName(each)}: ${words(each)}${was ? ` (before: ${words(was)})` : ''}.`,
    level: each.possible,
  });
  const isComplete = !hasUnknownKeys(now);
  const changed = now.resources.flatMap((each) => {
    const was = earlier.get(identify(each));
    earlier.delete(identify(each));
    if (was === undefined) return describe('new', each);
    if (was.protection === each.protection) return isNewlyHeld(was, each) ? describeHolding(was, each) : [];
    if (was.protection === 'unknown') return describe('new', each, was);
    if (protections.indexOf(each.protection) < protections.indexOf(was.protection))
      return describe('worse', each, was);
    return isComplete && each.protection !== 'unknown' ? describe('better', each, was) : [];
  });
  const isExamined = ({ account, region }: EvaluatedResource) =>
    now.accounts.some(({ id, regions }) => id === account && regions.includes(region));
  const gone = isComplete ? [...earlier.values()].filter(isExamined) : [];
  return [...changed, ...gone.map((each) => describe('gone', each))];
}

/**
 * Whether AWS now holds the resource's data key. That happens without a change of KMS key if the disk, or one
 * that shares its data key, is attached.
 */
const isNewlyHeld = (was: EvaluatedResource, now: EvaluatedResource): boolean =>
  now.possible === 'permanently' && was.possible !== 'permanently';

const describeHolding = (was: EvaluatedResource, now: EvaluatedResource): Change => ({
  change: 'worse',
  arn: now.arn,
  text: `${resourceName(now)}: AWS holds its data key (before: ${levelText(was.possible)}).`,
  level: now.possible,
});

/**
 * Returns a finding's identity across reports. The kind `exported-from-cloudhsm` (a key exported from
 * CloudHSM) is treated as `imported`, because CloudTrail drops the evidence after 90 days, although the key
 * has not changed.
 */
const identifyFinding = ({ kind, arn }: AwsFinding): string =>
  `${kind === 'exported-from-cloudhsm' ? 'imported' : kind} ${arn}`;

function compareFindings(before: ComparedReport, now: ComparedReport): readonly Change[] {
  // An unreadable Block Public Access setting counts as off, so a failed call can also add a finding.
  const unsure = new Set(before.gaps.filter(({ topics }) => topics.includes('access')).map(({ arn }) => arn));
  const isCertain = ({ kind, arn }: AwsFinding) =>
    (kind !== 'public' && kind !== 'other-accounts') || !(unsure.has(arn) || unsure.has(undefined));
  const earlier = new Map(before.findings.filter(isCertain).map((each) => [identifyFinding(each), each]));
  const describe = (change: Change['change'], { arn, kind, text }: AwsFinding, detail = ''): Change => ({
    change,
    arn,
    text: `${text} ${detail}`.trim(),
    finding: kind,
  });
  const changed = now.findings.flatMap((each) => {
    const was = earlier.get(identifyFinding(each));
    if (was === undefined) return describe('new', each);
    const detail = explainWorsening(was, each, before.at);
    return detail ? describe('worse', each, detail) : [];
  });
  const present = new Set(now.findings.map(identifyFinding));
  const isSameScope = before.accounts.every(({ id, regions }) =>
    now.accounts.some((each) => each.id === id && regions.every((one) => each.regions.includes(one))),
  );
  const gone = [...earlier.values()].filter(
    (each) => isSameScope && !present.has(identifyFinding(each)) && !now.mayHide.includes(each.kind),
  );
  return [...changed, ...gone.map((each) => describe('gone', each))];
}

/**
 * Returns a sentence that explains how the finding got worse, or undefined if it did not. `at` is the time of
 * the baseline.
 */
function explainWorsening(was: AwsFinding, now: AwsFinding, at: string): string | undefined {
  if (was.kind === 'imported' && now.kind === 'exported-from-cloudhsm') return 'This evidence is new.';
  const cause = now.causes.find((each) => !was.causes.includes(each));
  if (cause) return `It is new that it ${cause}.`;
  for (const each of now.causes) {
    const rulesIn = ({ permissions }: AwsFinding) => permissions?.rules(each) ?? [];
    const widening = explainWidening(rulesIn(was), rulesIn(now), at);
    if (widening) return `Where it ${each}, ${widening}.`;
  }
  if (now.due && was.due && now.due < was.due) return `The previous date was ${was.due}.`;
  const earlierData = new Set(was.data.map(({ arn }) => arn));
  const added = now.data.find(({ arn }) => !earlierData.has(arn));
  return added && `${added.name} now uses this key.`;
}
