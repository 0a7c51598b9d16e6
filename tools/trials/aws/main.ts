/**
 * npm run try:aws: tries `custody aws` and `migrate` on a real account, and prints a report that can be
 * published (docs/internals/first-aws-run.md).
 *
 * The report is built from the names of calls, codes of errors and causes. No output of a command and no
 * message of AWS gets into it, so nothing has to be redacted.
 */
import { mkdtemp, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { STS } from '@aws-sdk/client-sts';
import { messageOf } from '../../../src/base/errors.ts';
import { askMfaCode } from '../../../src/cli/terminal/mfa-prompt.ts';
import type { AwsReport } from '../../../src/client-tools/aws-report/evaluate/report.ts';
import type { Outcome } from '../../../src/client-tools/migration/contract.ts';
import { errorName } from '../../../src/client-tools/sdk/error-name.ts';
import { openProfile } from '../../../src/client-tools/sdk/profile.ts';
import { readArguments } from '../../bootstrap/arguments.ts';
import { Failure, main } from '../../bootstrap/project.mjs';
import { requireWord } from '../../release/question.ts';
import { stopAll } from '../../tour/common/server.ts';
import { printReport } from '../report.ts';
import { type Commands, prepareCommands } from './commands.ts';
import { publicCode, startGate } from './gate.ts';
import { COST, trySample } from './sample.ts';

/** The dearest read is a listing of S3, at 0.005 USD for 1,000. */
const MAX_REQUESTS = 20_000;

interface Result {
  readonly hasPassed: boolean;
  readonly line: string;
}

const USAGE = `npm run try:aws -- [--profile NAME] [--region NAME] [--only SELECTOR] [--create]

Runs the custody report and plans a migration on a real AWS account, and prints a report that you can publish.

  --profile NAME     the profile of the account; by default, the environment chooses
  --region NAME      examine only this Region; may be repeated
  --only SELECTOR    plan the migration of these buckets only; may be repeated
  --create           instead, create a sample on AWS and migrate it, after a question that lists the cost`;

const values = readArguments(USAGE, {
  profile: { type: 'string' },
  region: { type: 'string', multiple: true, default: [] },
  only: { type: 'string', multiple: true, default: [] },
  create: { type: 'boolean' },
});
const flags = (name: 'region' | 'only') => values[name].flatMap((value) => [`--${name}`, value]);
const listOf = (items: Iterable<string>): string => [...new Set(items)].sort().join(', ') || 'none';

async function signIn() {
  const { region, credentials, clientSettings } = await openProfile(
    values.profile,
    values.region[0],
    askMfaCode,
    process.env.LOCKHOLM_DATA || 'data',
  );
  const { endpoint: url } = clientSettings('STS');
  const standIn = url ? new URL(url) : undefined;
  const aws = {
    ...{ ...clientSettings('STS'), region, credentials },
    ...(standIn && { endpoint: standIn.href, forcePathStyle: true }),
  };
  const { Account: id = '' } = await new STS(aws).getCallerIdentity();
  return {
    id,
    region,
    aws,
    upstream: { credentials, handler: clientSettings('STS').requestHandler, standIn },
  };
}

async function tryCustody({ run }: Commands): Promise<Result> {
  const args = ['custody', 'aws', '--profile', 'aws', '--html', 'custody.html', ...flags('region')];
  const { code, json } = await run<AwsReport>('custody', args);
  if (json === undefined) return { hasPassed: false, line: `FAILED with exit code ${code}` };
  const gaps = json.gaps.map(({ service, error }) => (service ? `${service} ${publicCode(error)}` : 'other'));
  return { hasPassed: true, line: `finished; gaps: ${listOf(gaps)}` };
}

async function tryPlan({ run }: Commands): Promise<Result> {
  const args = [
    'migrate',
    '--from',
    'aws',
    '--profile',
    'here',
    '--plan',
    ...flags('region'),
    ...flags('only'),
  ];
  const { code, json } = await run<Outcome>('plan', args);
  if (json === undefined) return { hasPassed: false, line: `FAILED with exit code ${code}` };
  const causes = json.problems.flatMap(({ cause, isIncomplete }) => (isIncomplete ? cause : []));
  return { hasPassed: true, line: `finished; incomplete: ${listOf(causes)}` };
}

/** Runs the steps in turn. An error ends only its step, and its message stays in the owner's folder. */
async function runSteps(steps: Readonly<Record<string, () => Promise<Result>>>, kept: string) {
  return Array.fromAsync(Object.entries(steps), async ([name, step]) => {
    console.error(`Trying ${name} ...`);
    const result = await step().catch(async (error: unknown) => {
      await writeFile(join(kept, 'errors.log'), `${name}: ${inspect(error, { depth: 0 })}\n`, { flag: 'a' });
      return { hasPassed: false, line: `FAILED with ${publicCode(errorName(error))}` };
    });
    return { name, ...result };
  });
}

await main(async () => {
  const account = await signIn().catch((error: unknown) => {
    throw new Failure(`Signing in to AWS failed: ${messageOf(error)}`);
  });
  console.error(`The account is ${account.id}, and its first Region ${account.region}.`);
  if (values.create) await requireWord(`${COST}\nDo you agree?`, 'yes', 'Nothing was created.');

  // A signal ends the commands and not this process, which must still remove the sample.
  const interruption = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort());
  await using closing = new AsyncDisposableStack();
  const scratch = closing.use(await mkdtempDisposable(join(tmpdir(), 'lockholm-trial-'))).path;
  const kept = await mkdtemp(join(tmpdir(), 'lockholm-aws-'));
  const gate = closing.use(await startGate(scratch, MAX_REQUESTS, account.upstream));
  closing.defer(stopAll);
  const commands = await prepareCommands(gate, { scratch, kept }, account, interruption.signal);
  if (interruption.signal.aborted) return;
  const left: string[] = [];
  const results = await runSteps(
    values.create
      ? { 'migrate, with a sample': () => trySample(account.aws, gate, commands, (step) => left.push(step)) }
      : { 'custody aws': () => tryCustody(commands), 'migrate --plan': () => tryPlan(commands) },
    kept,
  );

  printReport(account.upstream.standIn ? 'a stand-in, and not AWS' : 'AWS', [
    ...results.map(({ name, line }) => `${name}: ${line}`),
    `Calls that the gate refused: ${listOf(gate.refused)}`,
    `Calls that failed: ${listOf(gate.failed)}`,
    `Calls that were answered: ${listOf(gate.answered)}`,
  ]);
  console.error(`The commands' own output names your resources, so keep it private: ${kept}`);
  for (const step of left) console.error(`A part of the sample remains. To remove it: ${step}`);
  const hasPassed = results.every((result) => result.hasPassed) && gate.refused.size + left.length === 0;
  process.exitCode = hasPassed ? 0 : 1;
});
