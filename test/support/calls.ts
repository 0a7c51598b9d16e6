/** What the pipeline and the job runner give to an operation or a job, for tests that run one directly. */

import assert from 'node:assert/strict';
import type { Call } from '../../src/base/aws/call.ts';
import { emptyRecord } from '../../src/base/aws/call-record.ts';
import { assertDefined, FIRST_ACCOUNT, parseRegion, rootArn } from '../../src/base/ids.ts';
import { JsonLog } from '../../src/base/log.ts';
import { StepBudget } from '../../src/base/scheduling/step-budget.ts';
import type { Term } from '../../src/base/scheduling/term.ts';
import type { RowsChange } from '../../src/platform/database/rows-contract.ts';
import type { JobContext } from '../../src/platform/jobs/job-runner.ts';

export const US_EAST = assertDefined(parseRegion('us-east-1'), 'Region');
export const silentLog = new JsonLog('error', () => undefined);

/** Returns a call of the account's root. Unless `commit` is given, a commit fails the test. */
export const newCall = <Change = RowsChange>({
  account = FIRST_ACCOUNT,
  commit = () => assert.fail('the call commits'),
  ...given
}: Partial<Call<Change>> = {}): Call<Change> => ({
  requestId: 'request',
  eventId: 'event',
  time: 1,
  service: 'test',
  operation: 'Test',
  account,
  region: US_EAST,
  caller: { type: 'Root', account, arn: rootArn(account), principalId: account },
  sourceIp: '127.0.0.1',
  userAgent: 'test',
  tlsVersion: undefined,
  record: emptyRecord(),
  budget: new StepBudget(),
  commit,
  commitStep: commit,
  ...given,
});

/** The term of a leader that has no rival. */
export const soleTerm: Term = {
  signal: new AbortController().signal,
  run: (work) => work(),
  confirm: async () => undefined,
};

/** Returns the context of a job's first run. */
export const jobContext = (now = 0): JobContext => ({
  cursor: null,
  now,
  signal: new AbortController().signal,
  progress: async () => undefined,
});
