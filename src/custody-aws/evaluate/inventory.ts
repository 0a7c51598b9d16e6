/**
 * Builds the inventory of the custody report on AWS. It matches resources with their keys across Regions and
 * accounts, and gives each resource an answer level, which says whether AWS can read it. Anything that could
 * not be examined is listed as a "gap".
 */

import type { Topic } from '../collect/calls.ts';
import { type Gap, joinGaps } from '../collect/gaps.ts';
import {
  type AwsKey,
  isAliasOfAws,
  isMultiRegion,
  keyIdOf,
  namesOfKey,
  type Protection,
  protections,
  qualifyKey,
} from '../collect/keys.ts';
import type { FoundResource, KeySetting } from '../collect/kind.ts';
import type { AccountSurvey } from '../collect/survey.ts';
import { evaluateEncryptionSetup, type TwoLevels } from './encryption-setups.ts';
import { type DataKeyState, dataKeyStates } from './held-keys.ts';

export interface EvaluatedKey extends AwsKey, TwoLevels {
  /** The key's first alias, or else its ID. */
  readonly name: string;
}

export interface EvaluatedResource
  extends Omit<FoundResource, 'settings' | 'noOperators' | 'usage'>,
    TwoLevels {
  /** If the resource has several keys, this is the weakest protection among them. */
  readonly protection: Protection;
  /** The ARNs of its keys, or their names if they were not found. */
  readonly keys: readonly string[];
  /** Whether AWS has a data key in memory that decrypts the whole resource. */
  readonly dataKey: DataKeyState;
  /**
   * Set if the data is unreadable: all the resource's keys are deleted, they covered all its data, and AWS
   * does not hold its data key.
   */
  readonly isLost?: true;
}

export interface AwsInventory {
  readonly keys: readonly EvaluatedKey[];
  readonly resources: readonly EvaluatedResource[];
  readonly gaps: readonly Gap[];
}

/** A resource's encryption setting, after its key has been looked up. */
interface Resolved {
  readonly protection: Protection;
  readonly key?: string;
  readonly isDeleted?: boolean;
}

/** Returns the keys and resources, each list with the least protected first. */
export function takeInventory(surveys: readonly AccountSurvey[]): AwsInventory {
  // Listed keys come last, so that they replace the descriptions in `namedKeys`, which lack aliases.
  const described = [...surveys.flatMap((each) => each.namedKeys), ...surveys.flatMap((each) => each.keys)];
  const keys = withReplicas([...new Map(described.map((key) => [key.arn, key])).values()]);
  const byName = new Map(keys.flatMap((key) => namesOfKey(key).map((name) => [name, key])));
  const gaps = surveys.flatMap((survey) => survey.gaps);
  const addGap = ({ account, region, arn }: AwsKey | FoundResource, topic: Topic, reason: string) =>
    gaps.push({ topics: [topic], account, region, reason, arn });

  const unresolved = new Map<string, FoundResource>();
  const resolve = (setting: KeySetting, resource: FoundResource): Resolved => {
    if (typeof setting === 'string') return { protection: setting };
    const name = qualifyKey(setting.key, resource);
    const key = byName.get(name);
    if (key) return { protection: key.protection, key: key.arn, isDeleted: key.isDeleted === true };
    if (isAliasOfAws(name)) return { protection: 'aws-managed', key: name };
    unresolved.getOrInsert(name, resource);
    return { protection: 'unknown', key: name };
  };
  const listed = surveys.flatMap((survey) => survey.resources);
  const dataKeyOf = dataKeyStates(listed, gaps);
  const resources = listed.map((resource): EvaluatedResource => {
    const { settings, noOperators, usage: _, ...rest } = resource;
    const dataKey = dataKeyOf(resource);
    const found = settings.map((setting) => resolve(setting, resource));
    const protection = protections.find((each) => found.some((one) => one.protection === each)) ?? 'unknown';
    const named = [...new Set(found.flatMap(({ key }) => key ?? []))];
    const levels = evaluateEncryptionSetup(protection, noOperators, dataKey);
    // An unknown key may be weaker than all known ones.
    const isDoubtful = levels.ifStatementsHold === 'no' && found.some((one) => one.protection === 'unknown');
    // A bucket whose default key is deleted may still have older objects under other keys.
    const isLost =
      !rest.covers && dataKey === 'not held' && found.length > 0 && found.every(({ isDeleted }) => isDeleted);
    return {
      ...rest,
      protection,
      keys: named,
      dataKey,
      ...(isLost && { isLost: true }),
      ...levels,
      ...(isDoubtful && { ifStatementsHold: 'not-known' }),
    };
  });
  const evaluatedKeys = keys.map((key): EvaluatedKey => {
    const hasUnseenReplica = key.replicas.some((arn) => !byName.has(arn));
    if (hasUnseenReplica) addGap(key, 'access', 'A key has a replica that was not examined');
    const access = key.access && { ...key.access, isComplete: key.access.isComplete && !hasUnseenReplica };
    return {
      ...key,
      access,
      name: key.aliases[0] ?? keyIdOf(key.arn),
      ...evaluateEncryptionSetup(key.protection, 'stated'),
    };
  });
  const distinct = new Map(
    addUnresolved(joinGaps(gaps), unresolved).map((gap) => [JSON.stringify(gap), gap]),
  );
  return {
    keys: evaluatedKeys.sort(worstFirst),
    resources: resources.sort(worstFirst),
    gaps: [...distinct].sort(([a], [b]) => compareText(a, b)).map(([, gap]) => gap),
  };
}

/** Whether some data may be missing from the inventory, or under a key that it does not show. */
export function hasUnknownKeys({ keys, resources, gaps }: AwsInventory): boolean {
  const known = new Set(
    keys.filter((key) => key.protection !== 'unknown' || key.isDeleted).map(({ arn }) => arn),
  );
  return (
    gaps.some(({ topics }) => topics.includes('data')) ||
    resources.some(
      (each) =>
        (each.protection === 'unknown' && !each.isLost) ||
        each.keys.some((arn) => !known.has(arn) && !isAliasOfAws(arn)),
    )
  );
}

/**
 * Marks deleted keys that a replica can restore. A deleted multi-Region key can be replicated again from any
 * key with the same id. While one remains, the data is not lost, and AWS still has its key material.
 */
function withReplicas(keys: readonly AwsKey[]): readonly AwsKey[] {
  const idOf = ({ account, arn }: AwsKey) => `${account} ${keyIdOf(arn)}`;
  const remaining = new Map(
    keys.filter(({ arn, isDeleted }) => !isDeleted && isMultiRegion(arn)).map((key) => [idOf(key), key]),
  );
  return keys.map((key) => {
    const { isDeleted, ...rest } = key;
    const replica = isDeleted && remaining.get(idOf(key));
    if (!replica) return key;
    const what = `is deleted, but its replica in ${replica.region} can restore it`;
    return { ...rest, protection: replica.protection, risk: { what, on: undefined } };
  });
}

/**
 * Adds a gap for each key name that was not found. If the name is an alias whose Region's aliases could not
 * be listed, that existing gap is marked as affecting `keys` instead.
 */
function addUnresolved(gaps: readonly Gap[], names: ReadonlyMap<string, FoundResource>): readonly Gap[] {
  const hidingAliases = gaps.filter(
    ({ topics, arn, service }) => !arn && (service === 'kms' || topics.includes('keys')),
  );
  const causes = new Set<Gap>();
  const added = [...names].flatMap(([arn, { account, region }]): readonly Gap[] => {
    const cause = hidingAliases.find((gap) => arn.includes(`:${gap.region}:${gap.account}:alias/`));
    if (cause) causes.add(cause);
    const reason =
      'A resource names an alias that does not exist, or a key in a Region that was not examined';
    return cause ? [] : [{ topics: ['keys'], account, region, reason, arn }];
  });
  const widen = (gap: Gap): Gap => ({ ...gap, topics: [...new Set<Topic>([...gap.topics, 'keys'])] });
  return [...gaps.map((gap) => (causes.has(gap) ? widen(gap) : gap)), ...added];
}

const compareText = (a: string, b: string): number => Number(a > b) - Number(a < b);

type Ranked = { readonly protection: Protection; readonly arn: string };
const worstFirst = (a: Ranked, b: Ranked): number =>
  protections.indexOf(a.protection) - protections.indexOf(b.protection) || compareText(a.arn, b.arn);
