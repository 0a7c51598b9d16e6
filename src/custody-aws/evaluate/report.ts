/**
 * Builds the custody report on AWS accounts, which shows whether AWS or external principals can read their
 * data, and evaluates `--fail-if` checks against it. `--json` prints an `AwsReport`, and the other formats
 * are rendered from it. A "gap" is anything that could not be examined, and its "topics" are the parts of the
 * report that it makes incomplete.
 *
 * A "level" is one of the report's answers. From the worst, they are `permanently` ("Yes, permanently"),
 * `until-revoked` ("Yes, until revoked"), `not-known`, `only-through` and `no`.
 */

import {
  failsLimit,
  isYes,
  type Level,
  levelStyles,
  levels,
  parseLevel,
} from '@lockholm/custody-rules/levels';
import { limitOf } from '@lockholm/custody-rules/limits';
import type { Topic } from '../collect/calls.ts';
import type { Protection } from '../collect/keys.ts';
import type { RecordingHeader } from '../collect/recording.ts';
import type { Gap } from '../collect/scope.ts';
import type { AccountSurvey } from '../collect/survey.ts';
import { type Comparison, compareReports, isRegression } from './baseline.ts';
import { type ProtectionText, protectionText } from './encryption-setups.ts';
import { type AwsFinding, collectFindings, type FindingKind, findingKinds, findingRows } from './findings.ts';
import { type AwsInventory, hasUnknownKeys, takeInventory } from './inventory.ts';
import { type AwsRemediation, remedies } from './remediations.ts';
import { type Selection, select } from './selection.ts';
import { awsStatements, type DatedFact, dataKeyFacts, legalFacts, neverExamined } from './sources.ts';

export interface AwsReport extends AwsInventory {
  readonly at: string;
  readonly isDemo: boolean;
  readonly accounts: readonly Pick<AccountSurvey, 'id' | 'otherHost' | 'regions' | 'skipped'>[];
  /**
   * Whether AWS can technically read the worst protected data. It is absent if the accounts have no data and
   * no keys.
   */
  readonly level?: Level;
  readonly protections: Readonly<Record<Protection, ProtectionText>>;
  readonly findings: readonly AwsFinding[];
  /** The kinds of finding that a gap may hide. */
  readonly mayHide: readonly FindingKind[];
  /** Set if the report covers only a selection. `of` is the number of all resources. */
  readonly selection?: {
    readonly only: readonly string[];
    readonly except: readonly string[];
    readonly of: number;
  };
  /** Set if the report was compared with a baseline. */
  readonly baseline?: Comparison;
  readonly remedies: readonly AwsRemediation[];
  /** AWS's own statements about its access. */
  readonly statements: readonly DatedFact[];
  /** How long AWS holds the data key of each kind of resource. */
  readonly dataKeys: readonly DatedFact[];
  readonly law: readonly DatedFact[];
  readonly neverExamined: readonly string[];
  /** The sentence on what a "No" or an "Only through" does not consider. */
  readonly limit: string;
}

export interface ReportOptions {
  readonly selection?: Selection | undefined;
  /** An earlier run to compare with. The same selection is applied to it. */
  readonly baseline?:
    | { readonly head: RecordingHeader; readonly surveys: readonly AccountSurvey[] }
    | undefined;
}

/**
 * Builds the report from the collected account data. Throws SelectionError if the selection matches nothing.
 */
export function buildAwsReport(
  head: RecordingHeader,
  surveys: readonly AccountSurvey[],
  { selection, baseline }: ReportOptions = {},
): AwsReport {
  const report = evaluateAccounts(head, surveys, selection, 'report');
  if (baseline === undefined) return report;
  const before = evaluateAccounts(baseline.head, baseline.surveys, selection, 'baseline');
  return { ...report, baseline: compareReports(before, report) };
}

function evaluateAccounts(
  { at, isDemo, accounts }: RecordingHeader,
  surveys: readonly AccountSurvey[],
  selection: Selection | undefined,
  purpose: 'report' | 'baseline',
): AwsReport {
  const whole = takeInventory(surveys);
  const { inventory = whole, leftOut } = (selection && select(whole, surveys, selection, purpose)) ?? {};
  const level = overallLevel(inventory);
  const topics = incompleteTopics(inventory);
  return {
    at,
    isDemo,
    accounts: surveys.map(({ id, otherHost, regions, skipped }) => ({ id, otherHost, regions, skipped })),
    ...(level && { level }),
    ...(selection && {
      selection: {
        only: selection.only.map(({ text }) => text),
        except: selection.except.map(({ text }) => text),
        of: whole.resources.length,
      },
    }),
    findings: collectFindings(inventory, surveys).filter(({ arn }) => !leftOut?.has(arn)),
    mayHide: findingKinds.filter((kind) => findingRows[kind].needs.some((topic) => topics.has(topic))),
    ...inventory,
    protections: protectionText,
    remedies: remedies(accounts.map(({ partition }) => partition)),
    statements: awsStatements,
    dataKeys: dataKeyFacts,
    law: legalFacts,
    neverExamined,
    limit: limitOf('provider'),
  };
}

/** Returns the topics about which the report is incomplete. */
function incompleteTopics({ gaps, keys, resources }: AwsInventory): ReadonlySet<Topic> {
  const spoiled = new Set(gaps.flatMap(({ topics }) => topics));
  if (spoiled.has('backups')) spoiled.add('hsms');
  // The HSMs matter only for keys that may be imported.
  if (!keys.some(({ protection }) => protection === 'imported')) spoiled.delete('hsms');
  // A key or resource that is missing from the report may have external access. For a listed key or resource,
  // `access.isComplete` shows whether all its access is known.
  const mayMissSome = gaps.some((gap) => canHideData(gap) || (!gap.arn && gap.topics.includes('keys')));
  if (mayMissSome || [...keys, ...resources].some(({ access }) => access?.isComplete === false))
    spoiled.add('access');
  return spoiled;
}

const canHideData = ({ topics, arn }: Gap): boolean => topics.includes('data') && arn === undefined;

/**
 * Returns the worst level of all data. "Not known" ranks above "Yes, until revoked" here, because unknown
 * data may be at the worst level. Data whose keys are deleted is left out, as deleted data is.
 */
function overallLevel({ resources, keys, gaps }: AwsInventory): Level | undefined {
  const found = new Set(resources.filter(({ isLost }) => !isLost).map(({ possible }) => possible));
  // If an account has keys but no data, the keys presumably protect data elsewhere.
  const hasOnlyKeys =
    found.size === 0 && (keys.length > 0 || gaps.some(({ topics }) => topics.includes('keys')));
  if (hasOnlyKeys || gaps.some(canHideData)) found.add('not-known');
  return (['permanently', 'not-known', ...levels] as const).find((level) => found.has(level));
}

/** A condition of `--fail-if`. */
export type AwsCheck = { readonly level: Level } | { readonly finding: FindingKind };

/** Parses a `--fail-if` condition. Returns undefined if the text is neither a level nor a kind of finding. */
export function parseAwsCheck(text: string): AwsCheck | undefined {
  const finding = findingKinds.find((kind) => kind === text);
  const level = parseLevel(text);
  return finding ? { finding } : level && { level };
}

/**
 * For a kind of finding, the more serious kind on which its check also fails (`exported-from-cloudhsm` is a
 * key exported from CloudHSM). Without this, making things worse could make a check pass.
 */
const worseKinds: { readonly [Kind in FindingKind]?: FindingKind } = {
  imported: 'exported-from-cloudhsm',
  'other-accounts': 'public',
};

/**
 * Returns the exit code of a check: 3 if the condition holds, 4 if the report cannot rule it out, otherwise
 * 0.
 */
export function runAwsCheck(report: AwsReport, check: AwsCheck): 0 | 3 | 4 {
  const holds = levelStyles.permanently.exitCode;
  const notKnown = levelStyles['not-known'].exitCode;
  if (report.baseline) return checkChanges(report, report.baseline, check);
  if ('level' in check) {
    if (report.resources.some(({ possible }) => isYes(possible) && failsLimit(possible, check.level)))
      return holds;
    return report.level !== undefined && failsLimit(report.level, check.level) ? notKnown : 0;
  }
  const kinds = [check.finding, worseKinds[check.finding]];
  if (report.findings.some(({ kind }) => kinds.includes(kind))) return holds;
  return report.mayHide.includes(check.finding) ? notKnown : 0;
}

/**
 * Runs a check against a baseline (an earlier report): the condition holds only for what is new or worse.
 * Gaps count even if the baseline had them too, because they may hide a change.
 */
function checkChanges(report: AwsReport, { changes }: Comparison, check: AwsCheck): 0 | 3 | 4 {
  const regressions = changes.filter(isRegression);
  if ('level' in check) {
    if (regressions.some(({ level }) => level && isYes(level) && failsLimit(level, check.level))) return 3;
    return report.level === 'not-known' || hasUnknownKeys(report) ? 4 : 0;
  }
  const kinds = [check.finding, worseKinds[check.finding] ?? []].flat();
  if (regressions.some(({ finding }) => finding && kinds.includes(finding))) return 3;
  // A finding about a key gets worse if more data comes under that key.
  const keys = new Set(report.keys.map(({ arn }) => arn));
  const concernsKey = report.findings.some(({ kind, arn }) => kinds.includes(kind) && keys.has(arn));
  return kinds.some((kind) => report.mayHide.includes(kind)) || (concernsKey && hasUnknownKeys(report))
    ? 4
    : 0;
}
