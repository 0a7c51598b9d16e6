import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { toLaterCall } from '../../src/backup/restore/later-calls.ts';
import { OPERATOR_ACCOUNT } from '../../src/base/ids.ts';
import { describeLaterCalls } from '../../src/cli/commands/account/later-calls.ts';
import type { EventFacts } from '../../src/platform/audit/contract.ts';
import { caller, event } from '../platform/audit/sample.ts';

test('undone revocations are listed with their targets and parameters, and uploads are only counted', async () => {
  const user = `arn:aws:iam::${caller.account}:user/ann`;
  const events: Partial<EventFacts>[] = [
    { name: 'PutObject' },
    { name: 'DeleteUserPolicy', resources: [user], requestParameters: { policyName: 'read' } },
    { name: 'PutObject' },
    { name: 'Encrypt', readOnly: true },
    { name: 'ReportHsmMachine' },
    { name: 'DisableKey', errorCode: 'NotFoundException' },
    { name: 'ServerStarted', account: OPERATOR_ACCOUNT, caller: { ...caller, type: 'AWSService' } },
    { name: 'RevokeSessions', account: OPERATOR_ACCOUNT, caller: { ...caller, type: 'Operator' } },
  ];
  const lines = events
    .flatMap(
      (facts) =>
        toLaterCall(event({ readOnly: false, resources: [], requestParameters: null, ...facts })) ?? [],
    )
    .map((call) => JSON.stringify(call));
  const describe = (id: string) =>
    Array.fromAsync(describeLaterCalls(Readable.from(lines), id), (line) => line.replace(/^\S+Z /, ''));
  assert.deepEqual(await describe(caller.account), [
    `DeleteUserPolicy ${user} {"policyName":"read"}`,
    'RevokeSessions',
    'Objects: 2 PutObject',
  ]);
  assert.deepEqual(await describe('444455556666'), ['RevokeSessions']);
});
