/** Policies decided as AWS documents it: test/vectors/policy/, each group with its page. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ServiceError } from '../../src/base/errors.ts';
import { requireIdentityPolicy } from '../../src/iam/model/identity-policy.ts';
import { type DecisionResult, decideCase } from '../../src/platform/auth/decision-case.ts';
import { type Attachment, PolicyError, parsePolicy } from '../../src/policy/document.ts';

const vectors = <Form>(name: string): Form =>
  JSON.parse(readFileSync(join(import.meta.dirname, '../vectors/policy', `${name}.json`), 'utf8')) as Form;

interface Group<Row> {
  readonly source: string;
  readonly rows: readonly Row[];
}
type Outcome = DecisionResult['decision'];

const ACCOUNT = '123456789012';
const alice = `arn:aws:iam::${ACCOUNT}:user/alice`;
const object = 'arn:aws:s3:::bucket/file';
const policyOf = (statement: object): object => ({ Version: '2012-10-17', Statement: statement });

/** Runs every row of every group, and fails with all rows that came out otherwise. */
function checkAll<Row>(groups: readonly Group<Row>[], count: number, decided: (row: Row) => unknown): void {
  const rows = groups.flatMap(({ source, rows }) => rows.map((row) => ({ source, row })));
  assert.equal(rows.length, count);
  const wrong = rows
    .map(({ source, row }) => ({ source, row, got: decided(row) }))
    .filter(({ got }) => got !== undefined);
  assert.deepEqual(wrong, []);
}

test('condition operators compare as documented', () => {
  type Row = readonly [operator: string, policy: unknown, request: unknown, holds: boolean];
  const groups = vectors<(Group<Row> & { readonly key: string })[]>('conditions');
  for (const { key, source, rows } of groups)
    checkAll([{ source, rows }], rows.length, ([operator, wanted, value, holds]) => {
      const { decision } = decideCase({
        request: {
          principal: alice,
          action: 's3:GetObject',
          resource: object,
          context: value === null ? {} : { [key]: value },
        },
        policies: {
          identity: [
            policyOf({
              Effect: 'Allow',
              Action: '*',
              Resource: '*',
              Condition: { [operator]: { [key.toUpperCase()]: wanted } },
            }),
          ],
        },
      });
      return (decision === 'allowed') === holds ? undefined : decision;
    });
  assert.equal(groups.flatMap(({ rows }) => rows).length, 230);
});

test('actions and resources match as documented', () => {
  type Row = readonly [policy: unknown, request: string, matches: boolean];
  const groups = vectors<(Group<Row> & { readonly element: string })[]>('elements');
  for (const { element, source, rows } of groups)
    checkAll([{ source, rows }], rows.length, ([wanted, asked, matches]) => {
      const onAction = element.endsWith('Action');
      const statement = {
        Effect: 'Allow',
        ...(onAction ? { Resource: '*' } : { Action: '*' }),
        [element]: wanted,
      };
      const { decision } = decideCase({
        request: {
          principal: alice,
          action: onAction ? asked : 's3:GetObject',
          resource: onAction ? object : asked,
          resourceAccount: ACCOUNT,
        },
        policies: { identity: [policyOf(statement)] },
      });
      return (decision === 'allowed') === matches ? undefined : decision;
    });
  assert.equal(groups.flatMap(({ rows }) => rows).length, 58);
});

test('principals are named as documented', () => {
  type Row = readonly [effect: string, element: string, names: unknown, caller: unknown, decision: Outcome];
  checkAll(vectors<Group<Row>[]>('principals'), 43, ([effect, element, names, caller, expected]) => {
    const statement = { Effect: effect, [element]: names, Action: '*', Resource: '*' };
    // The account's root may do everything with its own bucket, so a Deny must be what stops it.
    const { decision } = decideCase({
      request: { principal: caller, action: 's3:GetObject', resource: object, resourceAccount: ACCOUNT },
      policies: { resource: policyOf(statement) },
    });
    return decision === expected ? undefined : decision;
  });
});

interface Evaluation {
  readonly principal: unknown;
  readonly action: string;
  readonly resource: string;
  readonly resourceAccount?: string;
  readonly context?: object;
  readonly policies: Readonly<Record<string, unknown>>;
  readonly decision: Outcome;
}

test('policies of all kinds decide together as documented', () => {
  const { policies: named, groups } = vectors<{
    policies: Record<string, object>;
    groups: Group<Evaluation>[];
  }>('evaluation');
  const expand = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(expand);
    return typeof value === 'string' ? policyOf(named[value] ?? assert.fail(value)) : value;
  };
  checkAll(groups, 131, ({ policies, decision: expected, ...request }) => {
    const written = Object.fromEntries(Object.entries(policies).map(([kind, each]) => [kind, expand(each)]));
    const { decision } = decideCase({ request, policies: written });
    return decision === expected ? undefined : decision;
  });
});

test('malformed policies are refused with a specific error', () => {
  type Row = readonly [text: string, message: string];
  const groups = vectors<(Group<Row> & { attachment: Attachment; condition?: boolean })[]>('malformed');
  for (const { source, rows, attachment, condition } of groups)
    checkAll([{ source, rows }], rows.length, ([text, message]) => {
      const policy = condition
        ? `{"Statement":{"Effect":"Deny","Action":"*","Resource":"*","Condition":${text}}}`
        : text;
      try {
        parsePolicy(policy, attachment);
        return 'accepted';
      } catch (error) {
        return error instanceof PolicyError && error.message === message ? undefined : String(error);
      }
    });
  assert.equal(groups.flatMap(({ rows }) => rows).length, 53);
});

test('a malformed managed policy is refused with the expected message', () => {
  type Row = readonly [document: string, message: string | null];
  checkAll(vectors<Group<Row>[]>('put-on-identity'), 47, ([document, message]) => {
    try {
      requireIdentityPolicy(document, 'managed', 6144);
      return message === null ? undefined : 'accepted';
    } catch (error) {
      return error instanceof ServiceError && error.wireMessage === message ? undefined : String(error);
    }
  });
});
