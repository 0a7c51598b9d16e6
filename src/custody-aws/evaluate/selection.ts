/**
 * Narrows the custody report on AWS to the data that the user selects with `--only` and `--except`.
 *
 * A selection must not hide anything that it cannot evaluate. So a resource whose tags cannot be read stays
 * in the report. Every "gap" (something that could not be examined) stays too, unless it concerns only an
 * excluded item.
 *
 * `--only` narrows only the resources. Any key may protect older objects of a selected bucket, and any role
 * may read them, so keys and roles stay unless `--except` names them. A key that a selected resource uses
 * always stays.
 */

import { EVERYTHING, type Gap } from '../collect/gaps.ts';
import type { AccountSurvey } from '../collect/survey.ts';
import { type RegionTags, tagIndex } from '../collect/tags.ts';
import { kindId, matchesPattern, SelectionError, type Selector } from '../selectors.ts';
import { type AwsInventory, hasUnknownKeys } from './inventory.ts';

/** Selects items that match one of `only` and none of `except`. An empty `only` matches everything. */
export interface Selection {
  readonly only: readonly Selector[];
  readonly except: readonly Selector[];
}

export const needsTags = ({ only, except }: Selection): boolean =>
  [...only, ...except].some((selector) => 'tag' in selector);

interface Candidate {
  readonly kind: string;
  readonly arn: string;
  /** Undefined if tags are not read for the item: for roles, and for keys of accounts outside the report. */
  readonly regionTags: RegionTags | undefined;
}

/** Whether the selector matches. Returns undefined if that depends on tags that could not be read. */
function matches(selector: Selector, { kind, arn, regionTags }: Candidate): boolean | undefined {
  if ('arn' in selector) return matchesPattern(selector.arn, arn);
  if ('kind' in selector) return matchesPattern(selector.kind, kindId(kind));
  const tags = regionTags?.tags.get(tagIndex(arn));
  if (tags === undefined) return regionTags && !regionTags.error ? false : undefined;
  return tags.some(({ Key, Value = '' }) => Key === selector.tag && matchesPattern(selector.value, Value));
}

export interface Selected {
  readonly inventory: AwsInventory;
  /** The ARNs of the resources, keys and roles that were left out. */
  readonly leftOut: ReadonlySet<string>;
}

/**
 * Applies a selection. Throws SelectionError if the selection, or one of its selectors, certainly matches
 * nothing.
 *
 * For a baseline (an earlier report to compare with), uncertain items are left out instead of kept, because
 * anything in a baseline is exempt from checks. A baseline's selection may also be empty.
 */
export function select(
  whole: AwsInventory,
  surveys: readonly AccountSurvey[],
  { only, except }: Selection,
  purpose: 'report' | 'baseline',
): Selected {
  const keepsDoubtful = purpose === 'report';
  const allTags = surveys.flatMap(({ tags }) => tags);
  const tagsByPlace = new Map(allTags.map((each) => [`${each.account} ${each.region}`, each]));
  const candidate = (kind: string, each: { arn: string; account: string; region?: string }): Candidate => ({
    kind,
    arn: each.arn,
    regionTags: tagsByPlace.get(`${each.account} ${each.region}`),
  });
  const isExcepted = (each: Candidate) => except.some((one) => matches(one, each) ?? !keepsDoubtful);
  const isSelected = (each: Candidate) =>
    (only.length === 0 || only.some((one) => matches(one, each) ?? keepsDoubtful)) && !isExcepted(each);

  const data = whole.resources.map((each) => candidate(each.kind, each));
  const allKeys = whole.keys.map((each) => candidate('KMS key', each));
  const roles = surveys.flatMap((survey) => survey.roles).map((each) => candidate('IAM role', each));
  const resources = whole.resources.filter((each) => isSelected(candidate(each.kind, each)));
  const selected = new Set(resources.map(({ arn }) => arn));
  const leftOut = new Set(data.flatMap(({ arn }) => (selected.has(arn) ? [] : arn)));
  const remainingGaps = () => whole.gaps.filter(({ arn }) => arn === undefined || !leftOut.has(arn));

  const named = new Set(resources.flatMap(({ keys }) => keys));
  for (const { arn, replicas } of whole.keys) if (named.has(arn)) for (const one of replicas) named.add(one);
  // If the key of some selected data is not known, it may be any key, so all keys stay.
  const keepsAllKeys = keepsDoubtful && hasUnknownKeys({ ...whole, resources, gaps: remainingGaps() });
  const spareKeys = keepsAllKeys ? [] : allKeys.filter(({ arn }) => !named.has(arn));
  for (const { arn } of [...spareKeys, ...roles.filter(({ arn }) => arn)].filter(isExcepted))
    leftOut.add(arn);
  const keys = whole.keys.filter(({ arn }) => !leftOut.has(arn));
  const gaps = remainingGaps();
  if (purpose === 'baseline') return { inventory: { keys, resources, gaps }, leftOut };

  const unread = needsTags({ only, except }) ? allTags.filter(({ error }) => error) : [];
  const unmatched = [
    ...only.filter((one) => !data.some((each) => matches(one, each))),
    ...except.filter((one) => ![data, allKeys, roles].some((all) => all.some((each) => matches(one, each)))),
  ];
  const problems = unmatched.map((selector) => ({
    text: explainUnmatched(selector, data),
    mayBeHidden: 'tag' in selector && unread.length > 0,
  }));
  if (problems.length === 0 && resources.length === 0)
    problems.push({ text: 'The selection leaves no resource', mayBeHidden: false });
  const mayMissSome = gaps.some(({ arn, topics }) => !arn && topics.includes('data'));
  const certain = problems.find(({ mayBeHidden }) => !mayBeHidden && !mayMissSome);
  if (certain) throw new SelectionError(`${certain.text}.`);
  // Report each unmatched selector as a gap. Otherwise a denied call would make a check with a mistyped
  // selector pass.
  const place = { account: surveys[0]?.id ?? '', region: 'all Regions' };
  const undecided = problems.map(({ text }): Gap => ({ ...place, topics: EVERYTHING, reason: text }));
  return { inventory: { keys, resources, gaps: [...unread.map(tagGap), ...gaps, ...undecided] }, leftOut };
}

function explainUnmatched(selector: Selector, data: readonly Candidate[]): string {
  const kinds = 'kind' in selector ? [...new Set(data.map(({ kind }) => kindId(kind)))].sort() : [];
  const hint = kinds.length > 0 ? `. The kinds found are ${kinds.join(', ')}` : '';
  return `${selector.text} matches no resource that was found${hint}`;
}

/**
 * Returns the gap for unreadable tags. It affects no check, because the resources concerned all stay
 * selected.
 */
const tagGap = ({ account, region, error }: RegionTags): Gap => ({
  topics: ['names'],
  account,
  region,
  reason: `tag:GetResources failed with ${error}, so resources count as selected whatever their tags`,
});
