/** Requests, approvals and reviews on a real server. The tests share it, and run in order. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { CreateKeyCommand, EncryptCommand, ListKeysCommand } from '@aws-sdk/client-kms';
import type { Statement } from '../../../src/audit-verifier/approvals/actions.ts';
import type { Rules } from '../../../src/audit-verifier/approvals/rules.ts';
import type { SignedFile } from '../../../src/audit-verifier/approvals/signed-file.ts';
import type { JsonObject } from '../../../src/base/text/json.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { lockholm } from '../../support/command-line.ts';
import {
  approvedRequest,
  draft,
  establishCustodians,
  person,
  runApproved,
  runFile,
  signedBy,
  testRules,
} from '../../support/custodians.ts';
import { startServer } from '../../support/server.ts';
import { eventsOf, kmsClient, newOwner } from './tenant.ts';

const server = await startServer();
after(() => server.stop());
const { data } = server;
const AccountId = '111122223333';
const owner = await newOwner();
const rules: Rules = {
  ...testRules,
  people: [...testRules.people, person('fay', 'custodian', 'counsel', 'reviewer')],
};

const keyRequest = () => draft(data, 'CreateAccessKey', { AccountId });
const rulesRequest = (next: Rules, First = false) =>
  draft(data, 'PutRules', { Rules: JSON.stringify(next), First });
const edited = (file: SignedFile, change: Partial<Statement>): SignedFile => ({
  ...file,
  statement: { ...file.statement, ...change },
});

async function assertRefused(call: SignedFile | Promise<unknown>, reason: RegExp): Promise<void> {
  await assert.rejects(call instanceof Promise ? call : runFile(data, call), reason);
  const logged = (await eventsOf(data)).findLast(({ errorMessage }) => errorMessage !== undefined);
  assert.match(logged?.errorMessage ?? '', reason);
}

test('the first rules need the signature of everyone in them', async () => {
  await assertRefused(keyRequest(), /has no custodians/);
  await assertRefused(
    callUnchecked(data, 'PutRules', { Rules: JSON.stringify(rules), First: true }),
    /cannot do this alone/,
  );
  await assertRefused(
    rulesRequest({ ...rules, actions: { ...rules.actions, clock: {} } }, true),
    /at least one approval/,
  );
  await assertRefused(
    signedBy(await rulesRequest(rules, true), 'ana', 'ben', 'cho', 'dee', 'eli'),
    /Missing: rae, fay/,
  );
  await establishCustodians(data, rules);
  await assertRefused(rulesRequest(testRules, true), /This server has custodians/);
});

test('one operator is refused every covered operation', async () => {
  const calls = {
    CreateAccount: {},
    CreateAccessKey: { AccountId },
    UpdateAccessKey: { AccessKeyId: 'A'.repeat(20), Status: 'Active' },
    AnnounceRootRecipient: { AccountId, Recipient: owner.recipient },
    ResetKeyPolicy: { Key: 'alias/any' },
    SuspendAccount: { AccountId },
    ResumeAccount: { AccountId },
    RetrieveObjects: { AccountId, Bucket: 'any', Path: '', Time: '', ToBucket: 'any', Overwrite: false },
    PruneBackup: {},
    DeleteBackup: { BackupId: randomUUID() },
    MarkLastCopiesLost: { Ids: ['vol-0123456789abcdef0'] },
    AcknowledgeClock: {},
    AcceptRows: { Digest: 'any' },
    AcceptVolume: { VolumeId: 'vol-0123456789abcdef0' },
    ClaimStorage: {},
    ApproveSettings: {},
    PutRules: { Rules: '{}', First: false },
  };
  for (const [name, input] of Object.entries(calls))
    await assertRefused(callUnchecked(data, name, input), /cannot do this alone/);
});

test("a new account's secrets reach only its owner, and the signatures reach its log", async () => {
  await assertRefused(draft(data, 'CreateAccount', { AccountId }), /age recipient/);
  const file = await approvedRequest(data, 'CreateAccount', { AccountId, Recipient: owner.recipient });
  const made = await runFile<object>(data, file);
  assert.deepEqual(Object.keys(made).sort(), ['AccountId', 'EncryptedCredentials', 'Name']);
  await kmsClient(server, await owner.open(made)).send(new ListKeysCommand());
  const event = (await eventsOf(data)).find(
    ({ name, account }) => name === 'CreateAccount' && account === AccountId,
  );
  assert.deepEqual(event?.additionalEventData?.approval, {
    statement: file.statement,
    approvers: ['ben'],
    signatures: ['ana', 'ben'].map((name, i) => ({
      name,
      sshKey: person(name).sshKey,
      signature: file.signatures[i],
    })),
  });
});

const byQuorum = (file: SignedFile) => signedBy(file, 'ana', 'ben');
const refusals: Record<string, [(file: SignedFile) => SignedFile | Promise<unknown>, RegExp]> = {
  "only the requester's own approval": [(file) => signedBy(file, 'ana'), /Too few approvals.*does not count/],
  "no requester's signature": [(file) => signedBy(file, 'ben', 'cho'), /requester, ana, has not signed/],
  'an invented requester': [
    (file) => signedBy(edited(file, { requester: 'zed' }), 'zed', 'ana'),
    /not in the rules/,
  ],
  'one person twice': [(file) => signedBy(file, 'ana', 'ben', 'ben'), /ben signed twice/],
  'an approver of another role': [(file) => signedBy(file, 'ana', 'dee'), /dee has no role/],
  'a changed input': [
    (file) => edited(byQuorum(file), { input: { AccountId, Name: 'x' } }),
    /changed after it was signed/,
  ],
  'another input in the call': [
    (file) =>
      callUnchecked(data, 'CreateAccessKey', {
        AccountId,
        Name: 'x',
        Approval: JSON.stringify(byQuorum(file)),
      }),
    /call differs/,
  ],
  'the rule of another action': [(file) => byQuorum(edited(file, { action: 'clock' })), /call differs/],
  'a false description': [
    (file) => byQuorum(edited(file, { effects: file.statement.effects.with(0, 'Do nothing.') })),
    /what the approvers read/,
  ],
  'an operation that is not covered': [
    (file) => edited(file, { operation: 'RevokeSessions', input: {} }),
    /not run from a request/,
  ],
  'a date that has passed': [
    (file) => byQuorum(edited(file, { notAfter: '2020-01-01T00:00:00Z' })),
    /expired/,
  ],
  'a date more than seven days ahead': [
    (file) => byQuorum(edited(file, { notAfter: '2999-01-01T00:00:00Z' })),
    /more than 7 days/,
  ],
  'the id of another server': [(file) => byQuorum(edited(file, { server: randomUUID() })), /another server/],
  'the signatures of a finding': [
    (file) => {
      const Approval = JSON.stringify(byQuorum({ ...file, finding: { verdict: 'unjustified', note: 'no' } }));
      return callUnchecked(data, 'CreateAccessKey', { AccountId, Approval });
    },
    /is a finding/,
  ],
};
for (const [name, [attempt, reason]] of Object.entries(refusals))
  test(`a request with ${name} is refused and logged`, async () =>
    assertRefused(attempt(await keyRequest()), reason));

test('an action on all accounts cannot be approved for one account', async () => {
  const { clock: _, ...actions } = rules.actions;
  const file = await rulesRequest({ ...rules, actions });
  const forOne = edited(file, { input: { ...file.statement.input, AccountId } });
  await assert.rejects(runFile(data, signedBy(forOne, 'ana', 'ben', 'dee')), /call differs|AccountId/);
});

test('a request runs once, even if it is sent ten times at once', async () => {
  const file = byQuorum(await keyRequest());
  const runs = await Promise.allSettled(Array.from({ length: 10 }, () => runFile(data, file)));
  assert.equal(runs.filter(({ status }) => status === 'fulfilled').length, 1);
  await assertRefused(file, /was run already/);
});

/** Runs an operation whose own input names no account, after trying it without and with a wrong one. */
async function runForAccount(operation: string, input: JsonObject): Promise<void> {
  const file = await draft(data, operation, input);
  assert.deepEqual(file.statement.input, { ...input, AccountId });
  await assertRefused(byQuorum(edited(file, { input })), /does not name its account/);
  const misdirected = edited(file, { id: randomUUID(), input: { ...input, AccountId: '222222222222' } });
  await assertRefused(byQuorum(misdirected), /differs from what the approvers read/);
  await runFile(data, byQuorum(file));
}

test('one operator deactivates an access key, and a quorum reactivates it and resets a policy', async () => {
  const credentials = await owner.open(await runApproved(data, 'CreateAccessKey', { AccountId }));
  const kms = kmsClient(server, credentials);
  await callUnchecked(data, 'UpdateAccessKey', { AccessKeyId: credentials.accessKeyId, Status: 'Inactive' });
  await assert.rejects(kms.send(new ListKeysCommand()), { name: 'UnrecognizedClientException' });
  await runForAccount('UpdateAccessKey', { AccessKeyId: credentials.accessKeyId, Status: 'Active' });
  const Policy = JSON.stringify({
    Statement: [{ Effect: 'Deny', Principal: '*', Action: 'kms:*', Resource: '*' }],
  });
  const KeyId = (await kms.send(new CreateKeyCommand({ Policy, BypassPolicyLockoutSafetyCheck: true })))
    .KeyMetadata?.Arn;
  await runForAccount('ResetKeyPolicy', { Key: KeyId ?? assert.fail() });
  await kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('x') }));
  await assertRefused(draft(data, 'ResetKeyPolicy', { Key: KeyId }), /may not reset it/);
});

test('only a reviewer who took no part closes an action, once', async () => {
  const request = await keyRequest();
  const finding = { ...request, finding: { verdict: 'justified', note: 'I saw the ticket.' } } as const;
  await assertRefused(signedBy(finding, 'rae'), /has not run/);
  await runFile(data, signedBy(request, 'ana', 'fay'));
  await assertRefused(signedBy(finding, 'fay'), /fay took part/);
  await assertRefused(signedBy(finding, 'cho'), /cho is not a reviewer/);
  await assertRefused(signedBy(edited(finding, { reason: 'a better one' }), 'rae'), /does not describe/);
  await runFile(data, signedBy(finding, 'rae'));
  await assertRefused(signedBy(finding, 'rae'), /already/);
  assert.ok(
    (await eventsOf(data)).some(({ name, account }) => name === 'ReviewAction' && account === AccountId),
  );
});

test('new rules need the old quorum and the new keys, and void earlier requests', async () => {
  const { clock: _, ...actions } = rules.actions;
  const kept = rules.people.filter(({ name }) => name !== 'cho' && name !== 'rae');
  const change = await rulesRequest({ ...rules, actions, people: [...kept, person('gus', 'custodian')] });
  assert.match(
    change.statement.effects.join('\n'),
    /No longer: cho is custodian.*From now on: gus is custodian/s,
  );
  const earlier = await keyRequest();
  await assertRefused(signedBy(change, 'ana', 'gus', 'dee'), /Too few approvals/);
  // One person with both roles fills one place.
  await assertRefused(signedBy(change, 'ana', 'gus', 'fay'), /Too few approvals/);
  await assertRefused(signedBy(change, 'ana', 'ben', 'dee'), /Missing: gus/);
  await runFile(data, signedBy(change, 'ana', 'ben', 'dee', 'gus'));
  await assertRefused(signedBy(earlier, 'ana', 'cho'), /not in the rules, or no longer/);
  await assertRefused(signedBy(await keyRequest(), 'ana', 'cho'), /not in the rules, or no longer/);
  await assertRefused(byQuorum(earlier), /rules have changed/);
  await assertRefused(draft(data, 'AcknowledgeClock', {}), /no entry "clock"/);
  await assertRefused(signedBy(await keyRequest(), 'ana', 'fay'), /could not be reviewed/);
});

test('the operator’s check verifies every approval and review so far', async () => {
  const request = await keyRequest();
  await runFile(data, signedBy(request, 'ana', 'ben'));
  await runFile(
    data,
    signedBy({ ...request, finding: { verdict: 'unjustified', note: 'No ticket.' } }, 'fay'),
  );
  await callUnchecked(data, 'CreateCheckpoint', {});
  const { stdout, stderr } = await lockholm(['audit', 'verify', '--data', data, '--state', `${data}/saved`]);
  assert.match(stdout, /^approvals +\d+ with valid signatures, and 2 of their reviews\n[a-z]/m, stderr);
});
