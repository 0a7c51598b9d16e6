/**
 * The custody report of a large installation, in which half the roles belong to workloads with web
 * identities.
 */
import { Agent } from 'node:http';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { credentialsIn, lockholm } from '../contenders/lockholm.ts';
import type { OperationName } from '../harness/options.ts';
import { call, type Input, send, type Target, textIn } from '../harness/requests.ts';
import { logProgress } from '../harness/workbench.ts';
import type { Group, Trial } from './group.ts';

const KEYS = 10_000;
const ROLES = 2000;
const CALLS_AT_ONCE = 32;
const IAM = 'arn:aws:iam::000000000000';
const ISSUER = 'cluster.example.com';

async function repeat(times: number, work: (index: number) => Promise<void>): Promise<void> {
  let next = 0;
  const worker = async () => {
    while (next < times) await work(next++);
  };
  await Promise.all(Array.from({ length: CALLS_AT_ONCE }, worker));
}

const allow = (statement: object): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', ...statement } });

const trustOf = (index: number): string =>
  index % 2 === 0
    ? allow({ Action: 'sts:AssumeRole', Principal: { AWS: `${IAM}:root` } })
    : allow({
        Action: 'sts:AssumeRoleWithWebIdentity',
        Principal: { Federated: `${IAM}:oidc-provider/${ISSUER}` },
        Condition: { StringEquals: { [`${ISSUER}:sub`]: `workload-${index}` } },
      });

/**
 * Creates the keys, and roles that may each decrypt with one of them. Returns the ARN of the last role's key.
 */
async function fill(target: Target): Promise<string> {
  const iam = async (Action: string, input: Readonly<Record<string, string>>) => {
    const body = new URLSearchParams({ Action, Version: '2010-05-08', ...input }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    (await send(target, { service: 'iam', method: 'POST', path: '/', headers, body })).resume();
  };
  const keys: string[] = [];
  await repeat(KEYS, async () => {
    keys.push(textIn(((await call(target, 'CreateKey', {})).KeyMetadata as Input).Arn));
  });
  await iam('CreateOpenIDConnectProvider', { Url: `https://${ISSUER}`, 'ClientIDList.member.1': 'bench' });
  await repeat(ROLES, async (index) => {
    const RoleName = `role-${index}`;
    const PolicyDocument = allow({ Action: 'kms:Decrypt', Resource: keys[index] });
    await iam('CreateRole', { RoleName, AssumeRolePolicyDocument: trustOf(index) });
    await iam('PutRolePolicy', { RoleName, PolicyName: 'key', PolicyDocument });
  });
  return textIn(keys[ROLES - 1]);
}

async function readReport(folder: string): Promise<void> {
  let After: string | undefined;
  do After = (await callOperator(folder, 'ReportCustody', After ? { After } : {})).Next;
  while (After !== undefined);
}

/** Each turn does the work once, however long it takes. */
const trial = (operation: OperationName, work: () => Promise<unknown>): Trial => ({
  operation,
  connections: 1,
  subjects: [
    {
      name: lockholm.name,
      async turn() {
        const started = performance.now();
        await work();
        const ms = performance.now() - started;
        const rates = { requestsPerSecond: 1000 / ms, requestsPerCpuSecond: undefined };
        return {
          seconds: ms / 1000,
          answers: 1,
          errors: 0,
          firstError: '',
          p50Ms: ms,
          p99Ms: ms,
          maxMs: ms,
          ...rates,
        };
      },
    },
  ],
});

export const custody: Group = {
  name: 'custody',
  yardstick: lockholm.name,
  contenders: [lockholm.name],
  ours: [lockholm.name],
  operations: ['AskCustody', 'ReportCustody'],
  async prepare(bench) {
    const { port, folder } = await bench.start(lockholm);
    const agent = new Agent({ keepAlive: true });
    bench.closing(() => agent.destroy());
    logProgress(`custody: creating ${KEYS} keys and ${ROLES} roles`);
    const Subject = await fill({ port, agent, credentials: credentialsIn(folder) });
    return [
      trial('AskCustody', () => callOperator(folder, 'AskCustody', { Who: `issuer ${ISSUER}`, Subject })),
      trial('ReportCustody', () => readReport(folder)),
    ].filter(({ operation }) => bench.options.operations.includes(operation));
  },
};
