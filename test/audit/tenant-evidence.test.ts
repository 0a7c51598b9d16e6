/** Verifies a recorded export and a recorded report, and each way in which a server or a thief could change them. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { ApprovalCheck } from '../../src/cli/audit/tenant/approvals.ts';
import { checkLog, type Expected } from '../../src/cli/audit/tenant/check.ts';
import { type Entry, type Head, readEvidence } from '../../src/cli/audit/tenant/evidence.ts';
import { TlogError } from '../../src/core/tlog/merkle.ts';
import { parseVerifierKey, verifierKey } from '../../src/core/tlog/note.ts';
import { describeLog, noticedWithWitnesses } from '../../src/custody/report/checkpoint.ts';
import { ONLY_IN_LOG } from '../../src/custody/report/headline.ts';
import { parseSignedReport, verifySignedReport } from '../../src/custody/report/signed.ts';
import { parseBody } from '../../src/platform/audit/entry.ts';
import type { ApprovedAction } from '../../src/platform/service/custodians/actions.ts';

const vectors = join(import.meta.dirname, '../vectors');
const records = await Array.fromAsync(readEvidence(join(vectors, 'log-export.jsonl')));
const [head, entries, end] = [records[0] as Head, records.slice(1, -1) as Entry[], records.at(-1)];
const isNamed = (name: string) => (entry: Entry) => JSON.parse(entry.Envelope).name === name;
const [isDigest, isWarrant] = [isNamed('AccountDigest'), isNamed('OrderItemDisclosed')];
const digests = entries.flatMap((entry, i) => (isDigest(entry) ? [i] : []));
const stranger = (type: 'log' | 'witness') => verifierKey(type, 'stranger.test', Buffer.alloc(32, 9));

const check = (changed: readonly unknown[], expected: Partial<Expected> = {}) =>
  checkLog(Readable.from(changed), {
    key: undefined,
    witnesses: [],
    saved: undefined,
    acceptsLoss: false,
    ...expected,
  });
const withEntries = (changed: readonly unknown[], more = {}) => [{ ...head, ...more }, ...changed, end];
const withWarrant = (change: (entry: Entry) => object) =>
  withEntries(entries.map((entry) => (isWarrant(entry) ? change(entry) : entry)));

test('the recorded export is complete, and its state can be used again', async () => {
  const { entries: count, approvals, approvalsWithoutRules, hasGap, saved, size } = await check(records);
  assert.deepEqual(
    [count, approvals, approvalsWithoutRules, hasGap],
    [entries.length - digests.length, 2, 0, false],
  );
  assert.equal((await check(records, { saved })).extended, size);
});

test('each change of the evidence is detected', async () => {
  const [second, third] = [digests[1] ?? 0, digests[2] ?? 0];
  for (const [changed, message] of [
    [withEntries(entries.filter((entry) => !isWarrant(entry))), /covers \d+ entries, but the server gave/],
    [withWarrant(({ Body: _, ...entry }) => entry), /body of entry \d+ \(OrderItemDisclosed .* was withheld/],
    [
      withWarrant((entry) => ({ ...entry, Body: btoa(atob(entry.Body ?? '').replace('item', 'mite')) })),
      /body of entry \d+ \(OrderItemDisclosed .* was changed/,
    ],
    [
      withWarrant((entry) => ({
        ...entry,
        Envelope: entry.Envelope.replace('OrderItemDisclosed', 'ListKeys'),
      })),
      /an entry was changed or replaced/,
    ],
    [withWarrant((entry) => ({ ...entry, Envelope: 'null' })), /entry \d+ is malformed/],
    [withEntries(entries.slice(1)), /no digest covers/],
    [withEntries(entries.slice(second)), /the digest before .* was withheld/],
    [withEntries(entries.toSpliced(second, third - second)), /the digest before .* was withheld/],
    [withEntries(entries.slice(0, digests.at(-1))), /is not in the tree|proof must have/],
    [withEntries(entries, { Nonce: 'another' }), /stale/],
    [withEntries(entries, { Account: '222222222222' }), /another account/],
    [withEntries(entries, { Rules: '{' }), /rules are malformed/],
    [
      withEntries(
        entries.filter((entry) => !isWarrant(entry)),
        { First: Number.MAX_SAFE_INTEGER },
      ),
      /covers \d+ entries, but the server gave/,
    ],
    [records.slice(0, -1), /ends before its proof/],
    [[...records, end], /continues after its proof/],
    [[], /first record is malformed/],
  ] as const)
    await assert.rejects(check(changed), { name: 'TlogError', message });
});

test('the key, the witnesses, the account and the last digest must be those expected', async () => {
  const { saved } = await check(records);
  for (const [expected, message] of [
    [{ key: stranger('log') }, /not signed by the key/],
    [{ saved: { ...saved, key: stranger('log').text } }, /not signed by the key/],
    [{ witnesses: [stranger('witness')] }, /stranger.test has not cosigned/],
    [{ saved: { ...saved, account: '222222222222' } }, /saved check was of 2/],
    [{ saved: { ...saved, digest: { leaf: 'ff', to: 1 } } }, /do not continue those of the last check/],
  ] as const)
    await assert.rejects(check(records, expected), { name: 'TlogError', message });
});

test('expiry is reported, and fails the check if it took unchecked entries', async () => {
  const First = entries.at((digests.at(-1) ?? 0) + 1)?.Index;
  const expired = withEntries(entries.slice(digests.at(-1)), { First });
  const { hasGap, saved } = await check(expired);
  assert.ok(hasGap);
  const old = { ...saved, digest: { leaf: 'ff', to: 1 } };
  await assert.rejects(check(expired, { saved: old }), /have expired, but the last check ended at 1/);
  assert.match((await check(expired, { saved: old, acceptsLoss: true })).acceptedLoss ?? '', /expired/);
});

test('an approval needs valid signatures, a quorum, and this server', () => {
  const [entry] = entries.filter(isNamed('ProduceOrder'));
  const body = parseBody({ body: Buffer.from(entry?.Body ?? '', 'base64') });
  const approval = body?.additionalEventData?.approval as unknown as ApprovedAction;
  const { statement, signatures } = approval;
  const problem = (changed: object, rules = head.Rules, server = statement.server) =>
    String(new ApprovalCheck(server, rules).findProblem({ ...approval, ...changed }));
  assert.equal(problem({}), 'undefined');
  assert.match(problem({ statement: { ...statement, reason: 'another' } }), /signature of \w+ is not valid/);
  assert.match(problem({ signatures: signatures.slice(0, -1) }), /Too few approvals/);
  assert.match(problem({ approvers: ['zoe'] }), /other people/);
  assert.match(problem({ signatures: 7 }), /malformed/);
  assert.match(problem({}, head.Rules, 'another'), /another server/);
});

test('a forged approval fails the check, which names its entry', async () => {
  const forge = (entry: Entry): Entry => {
    const Body = btoa(atob(entry.Body ?? '').replace('"reason":"', '"reason":"not '));
    const body = hash('sha256', Buffer.from(Body, 'base64'));
    return { ...entry, Body, Envelope: JSON.stringify({ ...JSON.parse(entry.Envelope), body }) };
  };
  const forged = entries.map((entry) => (isNamed('ProduceOrder')(entry) ? forge(entry) : entry));
  await assert.rejects(
    check(withEntries(forged)),
    /the approval in entry \d+ \(ProduceOrder .* is not valid/,
  );
});

test('the recorded report is verified, unless it is changed, incomplete or under another key', async () => {
  const { pages, key: text } = parseSignedReport(await readFile(join(vectors, 'signed-report.json'), 'utf8'));
  const key = parseVerifierKey('log', text);
  assert.equal(verifySignedReport(pages, key).scope.account, head.Account);
  const changed = (member: 'Report' | 'Statement') =>
    pages.map((page) => ({ ...page, [member]: `${page[member]} ` }));
  assert.throws(() => verifySignedReport(changed('Report'), key), /was changed/);
  assert.throws(() => verifySignedReport(changed('Statement'), key), /is not signed/);
  assert.throws(() => verifySignedReport(pages.slice(1), key), /does not continue/);
  assert.throws(() => verifySignedReport(pages.slice(0, 1), key), /last page of the report is missing/);
  assert.throws(() => verifySignedReport([...pages, ...pages], key), /does not continue/);
  assert.throws(() => verifySignedReport(pages, stranger('log')), /is not signed/);
  assert.throws(() => parseSignedReport('{"Pages":[]}'), /was not written by/);
});

test('a report counts only witnesses of its checkpoint, and never promises that an access is noticed', async () => {
  const treeWith = (newest: () => object) => ({ newest: async () => newest() }) as never;
  const witnessed = (witness: object) =>
    treeWith(() => ({ size: 5, witnesses: [{ key: 'w+1+2', ...witness }] }));
  assert.match(await noticedWithWitnesses(ONLY_IN_LOG, witnessed({ size: 4 })), /No witness has cosigned/);
  assert.match(
    await noticedWithWitnesses(ONLY_IN_LOG, witnessed({ size: 5 })),
    /^Only .* by w, .*proves nothing.*unnoticed/,
  );
  assert.equal(
    await noticedWithWitnesses('Nobody would notice.', witnessed({ size: 5 })),
    'Nobody would notice.',
  );
  assert.match(String((await describeLog(witnessed({ size: 5, disagrees: true }))).warnings), /w claims/);
  const damaged = await describeLog(treeWith(() => assert.fail(new TlogError('mismatch', 'a tile'))));
  assert.deepEqual([damaged.checkpoint, damaged.warnings.length], [undefined, 1]);
});
