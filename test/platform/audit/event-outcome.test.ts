/** The outcomes of events that no running server writes on request: those of 0.10.0, of jobs, and of races. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { isExempt } from '../../../src/audit-verifier/approvals/approved-operations.ts';
import { parseEvent } from '../../../src/audit-verifier/log/entry.ts';
import { toLaterCall } from '../../../src/backup/restore/later-calls.ts';
import { emptyRecord } from '../../../src/base/aws/call-record.ts';
import { reasonsOf } from '../../../src/base/aws/decision-text.ts';
import { accessDenied } from '../../../src/base/errors.ts';
import { eventLine } from '../../../src/cli/commands/audit/line.ts';
import { LogSearch } from '../../../src/cloudtrail/search.ts';
import { findDenial } from '../../../src/lockholm-api/explain-denial.ts';
import type { PipelineCall } from '../../../src/platform/api/call.ts';
import { eventFacts } from '../../../src/platform/api/event-facts.ts';
import type { EncodedEvent, EventFacts } from '../../../src/platform/audit/contract.ts';
import { explainDecision } from '../../../src/platform/audit/decision-explanation.ts';
import { summarize } from '../../../src/platform/audit/event-summary.ts';
import { mayMatch, summarizeBlock } from '../../../src/platform/audit/search/block-summary.ts';
import { type Criteria, createFilter } from '../../../src/platform/audit/search/filter.ts';
import { storedAt } from '../../../src/platform/audit/search/names.ts';
import { searchRefusals } from '../../../src/platform/audit/views/refusals.ts';
import { openJournal } from '../../support/journal.ts';
import { ACCOUNT, event, facts, NODE, temporaryFolder } from './sample.ts';

const BUCKET = 'arn:aws:s3:::papers';
const onBucket = (name: string, changes: Partial<EventFacts>): EncodedEvent =>
  event({ name, source: 's3.amazonaws.com', readOnly: false, resources: [BUCKET], uses: [], ...changes });

const oldDeletion = onBucket('DeleteObjects', {
  requestParameters: { bucketName: 'papers', delete: { keys: 3 } },
  additionalEventData: { objects: [{ key: 'a/gone' }], refused: { count: 2, firstKey: 'kept' } },
});

/** Whether a search reads a block that has only this event. */
function isRead(encoded: EncodedEvent, criteria: Criteria): boolean {
  const range = { account: ACCOUNT, since: 0, until: Infinity, from: 0, to: 1, newestFirst: false };
  return mayMatch(summarizeBlock([encoded]) ?? [], { ...range, terms: createFilter(criteria).terms });
}
const isFound = (encoded: EncodedEvent, criteria: Criteria): boolean =>
  isRead(encoded, criteria) && createFilter(criteria).matches(parseEvent(encoded), 0);

test('a deletion that 0.10.0 logged is found by its objects, and as a failure', () => {
  assert.equal(summarize(parseEvent(oldDeletion)).ItemOutcome, 'partly-denied');
  assert.ok(isFound(oldDeletion, { Failed: true }));
  for (const [path, Failed] of [
    ['a/gone', false],
    ['a/', false],
    ['kept', true],
  ] as const) {
    const Resource = storedAt(`papers/${path}`);
    assert.ok(isFound(oldDeletion, { Resource, Failed }), path);
    assert.ok(!isFound(oldDeletion, { Resource, Failed: !Failed }), path);
  }
  assert.ok(!isFound(oldDeletion, { Resource: storedAt('papers/gone') }));
});

test('a denial that 0.10.0 logged is reported, without a reason', async (t: TestContext) => {
  const journal = await openJournal(await temporaryFolder(t), { node: NODE, isLazy: true });
  await journal.append(oldDeletion);
  const found = await findDenial(
    { refusals: searchRefusals(journal), search: new LogSearch(journal) },
    ACCOUNT,
    {},
  );
  await journal.close();
  const [first] = reasonsOf(explainDecision(found.event ?? assert.fail('not found')));
  assert.equal(first, `Denied objects: 2 of 3. One of them is ${BUCKET}/kept`);
});

test('tagging that 0.10.0 logged has failed for the resources that it did not change', () => {
  const requestParameters = { resourceARNList: [BUCKET, 'arn:aws:s3:::other'] };
  const summary = summarize(parseEvent(onBucket('UntagResources', { requestParameters })));
  assert.match(eventLine(summary), / partly-failed {2}other\(Failed\),papers /);
});

test('a search for an object finds what lifecycle rules did to it', () => {
  for (const name of ['ExpireObjects', 'AbortMultipartUpload']) {
    const expiry = onBucket(name, { additionalEventData: { objects: [{ key: 'old', id: 'null' }] } });
    assert.ok(isFound(expiry, { Resource: storedAt('papers/old') }), name);
  }
});

test('a search for an object skips the batches of other buckets, and the other calls on its bucket', () => {
  assert.ok(!isRead(oldDeletion, { Resource: storedAt('letters/kept') }));
  assert.ok(!isRead(onBucket('ListObjects', {}), { Resource: storedAt('papers/kept') }));
  assert.ok(!isRead(onBucket('ListObjects', {}), { Failed: true }));
});

test('a line names ten objects, and no name can pass for a failure', () => {
  const objects = ['x(AccessDenied)', ...'abcdefghijk'].map((key) => ({ key }));
  const line = eventLine(
    summarize(parseEvent(onBucket('DeleteObjects', { additionalEventData: { objects } }))),
  );
  assert.match(line, / ok +"papers\/x\(AccessDenied\)",papers\/a,.*papers\/i,\+2 /);
});

test('a call that is stopped after a part has taken effect has no errorCode', () => {
  const call = {
    ...facts(),
    eventId: 'id',
    bound: {
      service: { name: 'lockholm', eventSource: 'lockholm' },
      operation: { name: 'RemovePerson', readOnly: false },
    },
    record: { ...emptyRecord(), completedPart: { person: { name: 'ana' } } },
  };
  const stopped = event(eventFacts(call as unknown as PipelineCall, accessDenied('No.')));
  assert.match(eventLine(summarize(parseEvent(stopped))), /RemovePerson +partly-denied {2}ana /);
  assert.equal(toLaterCall(stopped)?.name, 'RemovePerson');
});

test('verification expects no approval for a dry run of an operator’s action', () => {
  for (const name of ['ResumeAccount', 'MarkHsmHostLost']) {
    const isExemptWith = (dryRun: boolean) =>
      isExempt(parseEvent(event({ name, requestParameters: { dryRun } })));
    assert.deepEqual([true, false].map(isExemptWith), [true, false], name);
  }
});
