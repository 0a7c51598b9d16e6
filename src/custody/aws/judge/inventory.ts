/** Joins resources with their keys, across Regions and accounts, and gives each its levels. */
import { type AwsKey, keyIdOf, type Protection, protections } from '../collect/keys.ts';
import type { FoundResource, KeySetting } from '../collect/kind.ts';
import type { Gap } from '../collect/scope.ts';
import type { AccountSurvey } from '../collect/survey.ts';
import { judgeArrangement, type TwoLevels } from './arrangements.ts';

export interface JudgedKey extends AwsKey, TwoLevels {
  /** Its first alias, or else its id. */
  readonly name: string;
}

export interface JudgedResource extends Omit<FoundResource, 'settings' | 'noOperators'>, TwoLevels {
  /** If it has several keys, this is the worst of them. */
  readonly protection: Protection;
  /** The ARNs of its keys, or their names if they were not found. */
  readonly keys: readonly string[];
}

export interface AwsInventory {
  readonly keys: readonly JudgedKey[];
  readonly resources: readonly JudgedResource[];
  readonly gaps: readonly Gap[];
}

interface Resolved {
  readonly protection: Protection;
  readonly key?: string;
}

/** Returns the keys and resources, each with the worst first. */
export function takeInventory(surveys: readonly AccountSurvey[]): AwsInventory {
  const keys = surveys.flatMap((survey) => survey.keys);
  const byName = new Map(keys.flatMap((key) => namesOf(key).map((name) => [name, key])));
  const gaps = surveys.flatMap((survey) => survey.gaps);
  const addGap = ({ account, region, arn }: AwsKey | FoundResource, topic: Gap['topic'], reason: string) =>
    gaps.push({ topic, account, region, reason, arn });

  const resolve = (setting: KeySetting, resource: FoundResource): Resolved => {
    if (typeof setting === 'string') return { protection: setting };
    const name = qualify(setting.key, resource);
    const key = byName.get(name);
    if (key) return { protection: key.protection, key: key.arn };
    // The key behind such an alias is created at its first use.
    if (/^arn:(?:[^:]*:){4}alias\/aws\//.test(name)) return { protection: 'aws-managed', key: name };
    addGap(resource, 'keys', 'A key is deleted, hidden, or in an account or Region that was not examined');
    return { protection: 'unknown', key: name };
  };
  const resources = surveys
    .flatMap((survey) => survey.resources)
    .map((resource): JudgedResource => {
      const { settings, noOperators, ...rest } = resource;
      const found = settings.map((setting) => resolve(setting, resource));
      const protection =
        protections.find((each) => found.some((one) => one.protection === each)) ?? 'unknown';
      const named = [...new Set(found.flatMap(({ key }) => key ?? []))];
      const levels = judgeArrangement(protection, noOperators);
      // A key that is not known may be worse than the worst that is known.
      const isDoubtful =
        levels.ifStatementsHold === 'no' && found.some((one) => one.protection === 'unknown');
      return {
        ...rest,
        protection,
        keys: named,
        ...levels,
        ...(isDoubtful && { ifStatementsHold: 'not-known' }),
      };
    });
  const judgedKeys = keys.map((key): JudgedKey => {
    const hasUnseenReplica = key.replicas.some((arn) => !byName.has(arn));
    if (hasUnseenReplica) addGap(key, 'access', 'A key has a replica that was not examined');
    const access = { ...key.access, isComplete: key.access.isComplete && !hasUnseenReplica };
    return {
      ...key,
      access,
      name: key.aliases[0] ?? keyIdOf(key.arn),
      ...judgeArrangement(key.protection, 'stated'),
    };
  });
  const distinct = new Map(gaps.map((gap) => [JSON.stringify(gap), gap]));
  return {
    keys: judgedKeys.sort(worstFirst),
    resources: resources.sort(worstFirst),
    gaps: [...distinct].sort(([a], [b]) => compareText(a, b)).map(([, gap]) => gap),
  };
}

const namesOf = ({ arn, aliases }: AwsKey): readonly string[] => [
  arn,
  ...aliases.map((alias) => arn.slice(0, arn.indexOf(':key/') + 1) + alias),
];

/** Returns the ARN of a key or alias. A short name is one in the resource's own account and Region. */
function qualify(name: string, { arn, account, region }: FoundResource): string {
  if (name.startsWith('arn:')) return name;
  return `arn:${arn.split(':')[1]}:kms:${region}:${account}:${name.startsWith('alias/') ? name : `key/${name}`}`;
}

const compareText = (a: string, b: string): number => Number(a > b) - Number(a < b);

type Ranked = { readonly protection: Protection; readonly arn: string };
const worstFirst = (a: Ranked, b: Ranked): number =>
  protections.indexOf(a.protection) - protections.indexOf(b.protection) || compareText(a.arn, b.arn);
