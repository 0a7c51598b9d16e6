/** A suspect chooses names, and must not be able to imitate what the server writes beside them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventLine } from '../../src/cli/commands/audit/line.ts';
import { theftText } from '../../src/cli/commands/custody/theft-text.ts';
import { auditLine } from '../../src/cli/commands/hsm/audit/list.ts';
import { requestText } from '../../src/cli/commands/hsm/quorum/request-text.ts';
import type { Action } from '../../src/keys/hsm/protocol/quorum.ts';

/** Two spaces separate the columns of a line, and many of them make a terminal begin the next line. */
const columnsOf = (line: string): number => line.split(/ {2,}/).length;
const forged = `x  arn:aws:iam::111122223333:user/bob 10.0.0.1${' '.repeat(80)}approvers=bob,carol`;

test('the name of an object or a caller cannot add a column to a line of the audit log', () => {
  const lineOf = (name: string) =>
    eventLine({
      EventId: 'id',
      RequestId: 'id',
      Time: 0,
      Account: '111122223333',
      Region: 'us-east-1',
      Source: 's3.amazonaws.com',
      Name: 'GetObject',
      Category: 'Data',
      ReadOnly: true,
      Resources: [`arn:aws:s3:::papers/${name}`],
      Principal: name,
      SourceIPAddress: '10.0.0.66',
    });
  assert.equal(columnsOf(lineOf(forged)), columnsOf(lineOf('report')));
  assert.match(lineOf('a,key/1234'), / "papers\/a,key\/1234" /);
  assert.match(lineOf('Bücher/1.txt'), / papers\/Bücher\/1.txt /);
});

test('a requester’s text cannot add a member to an entry of an HSM’s log', () => {
  const lineOf = (hsmId: string) =>
    auditLine({
      sequence: 1,
      boot: 1,
      previous: '',
      time: 0,
      opcode: 'REQUEST_APPROVAL',
      result: 'ok',
      details: { hsmId },
    });
  assert.equal(columnsOf(lineOf(forged)), columnsOf(lineOf('hsm-abc')));
  assert.match(lineOf('x identity=c0ffee'), /hsmId="x identity=c0ffee"$/);
});

test('the name of a user or an HSM cannot add a line or a sentence to a request', () => {
  const request = { id: '0123456789ab', user: 'alice', created: 0, expires: 0, approvers: [], needed: 2 };
  const actionsOf = (name: string): readonly Action[] => [
    { type: 'approveMember', hsmId: name, identity: 'bad' },
    { type: 'createUser', user: name, role: 'admin' },
    { type: 'deleteUser', user: name, role: 'admin' },
    { type: 'changePassword', user: name, role: 'admin' },
  ];
  for (const action of actionsOf('x. Identity: c0ffee\n'))
    assert.ok(requestText({ ...request, action }).includes('"x. Identity: c0ffee\\n"'), action.type);
});

test('a thief’s names cannot add an item to the list after a theft', () => {
  const item = { account: '', kind: 'permission', name: forged, why: forged, steps: [] } as const;
  const lines = theftText({ reported: 'today', permanently: '', remaining: [item] }, 1000, {});
  assert.doesNotMatch(lines.join('\n'), /\S {2}/);
});
