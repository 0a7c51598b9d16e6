/**
 * Generates conditions, and the condition keys of requests. Both draw on a few values for each family of
 * operators, so a condition often holds, and often fails by a small margin.
 */
import * as fc from 'fast-check';
import type { Condition } from '../../../src/policy/document.ts';
import { type Context, variable } from './case.ts';

interface Family {
  /** The names in the IAM user guide, "Condition operators". They are not read from our evaluator. */
  readonly operators: readonly string[];
  readonly keys: readonly string[];
  /**
   * A multivalued key. The simulator accepts only keys that AWS has, and most families have no multivalued
   * one. Neither evaluator checks the type of a key, so those families use keys that AWS defines as strings.
   */
  readonly listKey: string;
  readonly inRequest: readonly string[];
  /** The values that policies have in addition to those of requests. */
  readonly inPolicy: readonly string[];
}

export const TEAM = 'aws:PrincipalTag/team';
export const ENCRYPTION_CONTEXT = 'kms:EncryptionContext:team';

const ORDERINGS = ['Equals', 'NotEquals', 'LessThan', 'LessThanEquals', 'GreaterThan', 'GreaterThanEquals'];
const TOPIC = 'arn:aws:sns:eu-central-1:111111111111';

const families: readonly Family[] = [
  {
    operators: ['Equals', 'NotEquals', 'EqualsIgnoreCase', 'NotEqualsIgnoreCase', 'Like', 'NotLike'].map(
      (name) => `String${name}`,
    ),
    keys: [TEAM, 'aws:UserAgent', ENCRYPTION_CONTEXT],
    listKey: 'aws:TagKeys',
    inRequest: ['red', 'Red', 'alice', 'red/a.b', 'r*', ''],
    inPolicy: [
      '*',
      'r?d',
      '*e*',
      'r.d',
      'RED',
      `r${variable('*')}`,
      variable('aws:username'),
      variable(TEAM),
      `${variable('AWS:principaltag/team')}/*`,
      variable(`${TEAM}, 'red'`),
    ],
  },
  {
    operators: ['ArnEquals', 'ArnNotEquals', 'ArnLike', 'ArnNotLike'],
    keys: ['aws:SourceArn'],
    listKey: 'aws:SourceOrgPaths',
    inRequest: [`${TOPIC}:red`, `${TOPIC}:Red`, `${TOPIC}:a:111111111111:red`, 'arn:aws:s3:::red'],
    inPolicy: [
      'arn:*:*:*:*:*',
      'arn:aws:sns:*:111111111111:red',
      'arn:aws:sns:eu-*-?:*:*',
      `${TOPIC}:*ed`,
      `arn:aws:*:*:*:${variable(TEAM)}`,
    ],
  },
  {
    operators: ORDERINGS.map((name) => `Numeric${name}`),
    keys: ['aws:MultiFactorAuthAge'],
    listKey: 'aws:CalledVia',
    inRequest: ['9', '10', '100', '10.5', '0'],
    inPolicy: ['10.0', '-1', '010'],
  },
  {
    operators: ORDERINGS.map((name) => `Date${name}`),
    keys: ['aws:TokenIssueTime'],
    listKey: 'aws:ResourceOrgPaths',
    inRequest: ['2026-01-01T00:00:00Z', '2026-01-01T00:00:01Z', '2025-12-31T23:59:59Z'],
    inPolicy: ['2026-01-01', '2026-01-01T01:00:00+01:00', '2026-01-01T00:00:00.500Z', '1767225600'],
  },
  {
    operators: ['Bool'],
    keys: ['aws:MultiFactorAuthPresent'],
    listKey: 'aws:PrincipalServiceNamesList',
    inRequest: ['true', 'false'],
    inPolicy: ['True'],
  },
  {
    operators: ['BinaryEquals'],
    keys: ['aws:PrincipalTag/digest'],
    listKey: 'aws:PrincipalOrgPaths',
    inRequest: ['cmVk', 'Cmvk', 'Ymx1ZQ=='],
    inPolicy: [],
  },
  {
    operators: ['IpAddress', 'NotIpAddress'],
    keys: ['aws:SourceIp'],
    listKey: 'aws:VpceOrgPaths',
    inRequest: ['203.0.113.127', '203.0.113.128', '198.51.100.1', '2001:db8::1', '2001:db8:0:1::1'],
    inPolicy: ['203.0.113.0/25', '203.0.113.9/24', '0.0.0.0/0', '2001:DB8::/64', '2001:db8::/32', '::/0'],
  },
];

/** Returns an operator's six forms: with and without `IfExists`, alone and with each set operator. */
const formsOf = (operator: string): readonly string[] =>
  ['', 'ForAllValues:', 'ForAnyValue:'].flatMap((set) => [`${set}${operator}`, `${set}${operator}IfExists`]);

/** The forms of every operator, by its name. `Null` has only one. */
export const OPERATOR_FORMS: ReadonlyMap<string, readonly string[]> = new Map([
  ...families.flatMap(({ operators }) => operators.map((name) => [name, formsOf(name)] as const)),
  ['Null', ['Null']],
]);

/** Chooses a value. Each is listed as often as it should occur, and a failing case shrinks to the first. */
export const oneOf = <const T>(...values: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...values);

function conditionOf({ operators, keys, listKey, inRequest, inPolicy }: Family): fc.Arbitrary<Condition> {
  const values = fc.array(oneOf(...inRequest, ...inPolicy), { minLength: 1, maxLength: 2 });
  return fc
    .tuple(oneOf(...operators.flatMap(formsOf)), oneOf(...keys), fc.nat(7), values)
    .map(([operator, singleKey, variant, values]) => {
      // One in eight set operators gets a single-valued key. A multivalued key always needs a set operator.
      const key = operator.includes(':') && variant !== 7 ? listKey : singleKey;
      return { operator, key: variant === 6 ? key.toLowerCase() : key, values };
    });
}

const nullCondition: fc.Arbitrary<Condition> = fc.record({
  operator: fc.constant('Null'),
  key: oneOf(...families.flatMap(({ keys, listKey }) => [...keys, listKey])),
  values: oneOf(['true'], ['false']),
});

export const condition: fc.Arbitrary<Condition> = fc.oneof(
  ...families.map((family) => ({ arbitrary: conditionOf(family), weight: family.operators.length })),
  { arbitrary: nullCondition, weight: 1 },
);

/** The condition keys of a request. Each key is missing from a quarter of the requests. */
export const context: fc.Arbitrary<Context> = fc
  .tuple(
    ...families.flatMap(({ keys, listKey, inRequest }) => {
      const value = oneOf(...inRequest);
      const entry = (key: string, values: fc.Arbitrary<Context[string]>) =>
        fc.option(values, { freq: 4 }).map((found) => (found === null ? [] : [[key, found] as const]));
      return [
        ...keys.map((key) => entry(key, value)),
        entry(listKey, fc.array(value, { minLength: 1, maxLength: 3 })),
      ];
    }),
  )
  .map((entries) => Object.fromEntries(entries.flat()));
