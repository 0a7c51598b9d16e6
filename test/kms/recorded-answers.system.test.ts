/**
 * Compares our responses with those that other projects report from AWS KMS, in
 * test/vectors/kms-answers.jsonl. This project has recorded none of them. test/vectors/README.md describes
 * the sources.
 */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { supportedSpec } from '../../src/base/aws/key-specs.ts';
import { operations } from '../../src/base/aws/shapes/kms.ts';
import type { OperationModel } from '../../src/base/aws/shapes/operation-model.ts';
import type { ServiceError } from '../../src/base/errors.ts';
import { kmsService } from '../../src/kms/index.ts';
import { compileDecoder } from '../../src/platform/api/json/decode.ts';
import { compileEncoder } from '../../src/platform/api/json/encode.ts';
import { noClusters, startKms, type TestKms } from '../support/kms.ts';
import { neededFor, Situation } from './recorded.ts';

interface Recorded {
  readonly id: string;
  readonly operation: string;
  readonly given: string;
  readonly request: Readonly<Record<string, unknown>>;
  readonly error?: string;
  /** null: the service sends none. Absent: the source does not give it. */
  readonly message?: string | null;
  readonly members?: unknown;
  /** Each is `PROJECT: TEST`. */
  readonly sources: readonly string[];
}

/** Answers that are not meant to be the same, and why. */
const differences: ReadonlyMap<string, string> = new Map([
  ['algorithm-not-of-key-spec/Sign-2', 'SYMMETRIC_DEFAULT is no value of SigningAlgorithm in any SDK'],
  ['aws-managed-key/DescribeKey-2', 'no service of Lockholm would use the key'],
]);

const file = join(import.meta.dirname, '../vectors/kms-answers.jsonl');
const recorded = readFileSync(file, 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line) as Recorded);

const isBuilt = (name: string): boolean =>
  kmsService.operations.some((operation) => operation.name === name) || supportedSpec(name) !== undefined;
/** Operations that are not built check their input too. */
const isOfInput = ({ message }: Recorded): boolean => message?.includes('validation error') ?? false;
const needed = (each: Recorded): readonly string[] => [
  ...neededFor(each.given),
  ...(isOfInput(each) ? [] : [each.operation]),
  ...(each.operation === 'CreateKey' && each.error === undefined ? [String(each.request.KeySpec)] : []),
];
const possible = recorded.filter((each) => !differences.has(each.id) && needed(each).every(isBuilt));

let kms: TestKms;
before(async () => {
  // One record has an unreachable proxy. The server tries to reach only a host that its operator has listed.
  const proxy = {
    host: 'xks.nowhere.example.com',
    networks: [],
    port: undefined,
    ca: undefined,
    timeoutMs: undefined,
  };
  kms = await startKms({ network: { ...noClusters.network, allowList: () => [proxy] } });
});
after(() => kms.stop());

test('every applicable recorded response is tested', () => {
  assert.ok(possible.length >= 265, String(possible.length));
  for (const id of differences.keys())
    assert.ok(
      recorded.some((each) => each.id === id),
      id,
    );
});

test('every record names sources that the README describes', () => {
  const readme = readFileSync(join(file, '../README.md'), 'utf8');
  const isDescribed = (source: string) => readme.includes(`\n| \`${source.split(':')[0]}\` |`);
  for (const { id, sources } of recorded) assert.ok(sources.length > 0 && sources.every(isDescribed), id);
});

for (const each of possible)
  test(each.id, async () => {
    const situation = new Situation(kms);
    await situation.arrange(each.given);
    const { input, output } = (operations as Record<string, OperationModel>)[
      each.operation
    ] as OperationModel;
    const request = compileDecoder(input)(situation.fill(each.request));
    const options = { region: situation.region };
    if (each.error === undefined) {
      const answer = await kms.call(each.operation, request, options);
      const sent = output === null ? {} : JSON.parse(compileEncoder(output)(answer));
      situation.check(each.members ?? {}, sent, each.operation);
      return;
    }
    const error: ServiceError = await kms.error(each.operation, request, options);
    assert.equal(error.code, each.error, error.message);
    if (each.message === null) assert.equal(error.wireMessage, undefined);
    else if (each.message !== undefined) situation.check(each.message, error.wireMessage, 'message');
  });
