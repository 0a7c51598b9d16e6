/**
 * Policy decisions, measured without a server. The yardstick is the set of policies in a typical KMS call.
 */

import { assertDefined, parseAccountId } from '../../src/base/ids.ts';
import { StepBudget } from '../../src/base/scheduling/step-budget.ts';
import { callerByArn } from '../../src/policy/caller.ts';
import { type CompiledPolicy, compilePolicy } from '../../src/policy/compile.ts';
import { decide, type Policies } from '../../src/policy/decide.ts';
import { readPolicy } from '../../src/policy/document.ts';
import type { Measurement } from '../harness/measure.ts';
import type { Group, Subject } from './group.ts';

const ACCOUNT = '123456789012';
const user = (name: string | number): string => `arn:aws:iam::${ACCOUNT}:user/${name}`;

const compiled = (statements: readonly object[], attachment: 'identity' | 'resource'): CompiledPolicy =>
  compilePolicy(readPolicy({ Version: '2012-10-17', Statement: statements }, attachment), attachment);

const forUsers = (users: readonly string[], effect = 'Allow'): object => ({
  Effect: effect,
  Principal: { AWS: users },
  Action: ['kms:Encrypt', 'kms:Decrypt', 'kms:GenerateDataKey*'],
  Resource: '*',
  Condition: { StringEquals: { 'kms:EncryptionContext:tenant': 'blue' } },
});
const toAccount = { Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'kms:*', Resource: '*' };

/**
 * Returns a key policy with the given number of statements. The last one delegates to the account's IAM
 * policies.
 */
const keyPolicy = (statements: number): CompiledPolicy => {
  const others = Array.from({ length: statements - 1 }, (_, i) =>
    forUsers([user(i)], i % 5 === 4 ? 'Deny' : 'Allow'),
  );
  return compiled([...others, toAccount], 'resource');
};

const identity = ['s3:*', 'kms:*'].map((action) =>
  compiled([{ Effect: 'Allow', Action: action, Resource: `arn:aws:kms:*:${ACCOUNT}:key/*` }], 'identity'),
);

const BATCH = 10_000;

const subject = (name: string, policies: Policies, caller: string): Subject => {
  const { principal } = assertDefined(callerByArn(user(caller)), 'caller');
  const action = 'kms:decrypt';
  const resource = `arn:aws:kms:eu-central-1:${ACCOUNT}:key/1b7c2b2e-7c0a-4b6b-9a5e-0f6d4f0a1c11`;
  const context = new Map([['kms:encryptioncontext:tenant', ['blue']]]);
  const ofKey = {
    resourceAccount: assertDefined(parseAccountId(ACCOUNT), 'account'),
    policyIsRequired: true,
  };
  const isAllowed = (): boolean =>
    decide({ principal, action, resource, context, budget: new StepBudget() }, ofKey, policies).outcome ===
    'allowed';
  return {
    name,
    async turn(seconds): Promise<Measurement> {
      const started = performance.now();
      const cpu = process.cpuUsage();
      let answers = 0;
      let errors = 0;
      while (performance.now() - started < seconds * 1000)
        for (let i = 0; i < BATCH; i++) isAllowed() ? answers++ : errors++;
      const elapsed = (performance.now() - started) / 1000;
      const { user: used, system } = process.cpuUsage(cpu);
      const milliseconds = (elapsed * 1000) / answers;
      return {
        seconds: elapsed,
        answers,
        errors,
        firstError: errors === 0 ? '' : 'denied',
        p50Ms: milliseconds,
        p99Ms: milliseconds,
        maxMs: milliseconds,
        requestsPerSecond: answers / elapsed,
        requestsPerCpuSecond: answers / ((used + system) / 1e6),
      };
    },
  };
};

const names = ['typical', '1-statement', '10-statements', '100-statements', '10000-principals'];

export const policy: Group = {
  name: 'policy',
  yardstick: 'typical',
  contenders: names,
  ours: names,
  operations: ['Decide'],
  async prepare() {
    const many = compiled([forUsers(Array.from({ length: 10_000 }, (_, i) => user(i)))], 'resource');
    return [
      {
        operation: 'Decide',
        connections: 1,
        subjects: [
          subject('typical', { identity, resource: keyPolicy(5), grant: 'account' }, 'alice'),
          subject('1-statement', { identity, resource: keyPolicy(1) }, 'alice'),
          subject('10-statements', { identity, resource: keyPolicy(10) }, 'alice'),
          subject('100-statements', { identity, resource: keyPolicy(100) }, 'alice'),
          subject('10000-principals', { identity, resource: many }, '9999'),
        ],
      },
    ];
  },
};
