/** Reports on made-up accounts, and the check that no failure improves an answer. */
import assert from 'node:assert/strict';
import type { CallName } from '../../src/custody-aws/collect/calls.ts';
import { type AwsAccount, Recording } from '../../src/custody-aws/collect/recording.ts';
import { surveyAccount } from '../../src/custody-aws/collect/survey.ts';
import { answerAsDemo, demoRecording } from '../../src/custody-aws/demo.ts';
import { findingKinds } from '../../src/custody-aws/evaluate/findings.ts';
import {
  type AwsCheck,
  type AwsReport,
  buildAwsReport,
  runAwsCheck,
} from '../../src/custody-aws/evaluate/report.ts';
import { externalPrincipalsText } from '../../src/custody-aws/render/text.ts';

export const OWN = '111122223333';
export const OTHER = '444455556666';
export const REGION = 'eu-central-1';
export const keyArn = (id: string): string => `arn:aws:kms:${REGION}:${OWN}:key/${id}`;

export type Answers = {
  readonly [Name in CallName]?: object | ((input: Record<string, string>, region: string) => object);
};

/** The demo's account, with some answers replaced. */
export const recordingWith = (
  answers: Answers,
  only: readonly string[] = [],
  account: Partial<AwsAccount> = {},
): Recording =>
  new Recording(
    { ...demoRecording().head, accounts: [{ id: OWN, partition: 'aws', home: REGION, only, ...account }] },
    async (request) => {
      const answer = answers[request.call];
      return typeof answer === 'function'
        ? answer(request.input as Record<string, string>, request.region)
        : (answer ?? answerAsDemo(request));
    },
  );

export const reportOf = async (recording: Recording): Promise<AwsReport> =>
  buildAwsReport(
    recording.head,
    await Promise.all(recording.head.accounts.map((each) => surveyAccount(recording, each))),
  );

export const reportWith = (answers: Answers): Promise<AwsReport> => reportOf(recordingWith(answers));

export function refuse(name = 'AccessDenied'): never {
  throw Object.assign(new Error('refused'), { name });
}

const checks: readonly AwsCheck[] = [
  { level: 'permanently' },
  { level: 'until-revoked' },
  ...findingKinds.map((finding) => ({ finding })),
];

/** Asserts that each answer of `after` is that of `before`, or is not known. */
function assertNoBetter(before: AwsReport, after: AwsReport, what: string): void {
  assert.ok([before.level, 'not-known'].includes(after.level), what);
  for (const check of checks)
    if (runAwsCheck(before, check) !== 0)
      assert.notEqual(runAwsCheck(after, check), 0, `${what}: ${JSON.stringify(check)}`);
  const earlier = new Map([...before.resources, ...before.keys].map((each) => [each.arn, each]));
  for (const now of [...after.resources, ...after.keys]) {
    const was = earlier.get(now.arn) ?? assert.fail(`${what}: ${now.arn} is new`);
    assert.ok([was.possible, 'not-known'].includes(now.possible), `${what}: ${now.arn}`);
    assert.ok([was.ifStatementsHold, 'not-known'].includes(now.ifStatementsHold), `${what}: ${now.arn}`);
    assert.ok(
      [externalPrincipalsText(was.access), 'not known'].includes(externalPrincipalsText(now.access)),
      `${what}: ${now.arn}`,
    );
  }
}

/** Evaluates a saved file once for each of its calls, with that call refused. Returns the number of calls. */
export async function refuseEachCall(text: string): Promise<number> {
  const file: { calls: { call: string }[] } = JSON.parse(text);
  const before = await reportOf(Recording.parse(text));
  // Tags matter only to a selection, which has its own test.
  for (const refused of file.calls.filter(({ call }) => call !== 'tag:GetResources')) {
    const calls = file.calls.map((each) =>
      each === refused ? { ...each, output: undefined, error: 'Refused' } : each,
    );
    const after = await reportOf(Recording.parse(JSON.stringify({ ...file, calls })));
    assert.ok(
      after.gaps.some(({ reason }) => reason.startsWith(`${refused.call} failed with Refused`)),
      refused.call,
    );
    assertNoBetter(before, after, refused.call);
  }
  return file.calls.length;
}
