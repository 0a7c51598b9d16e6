import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertDefined, parseAccountId, parseRegion } from '../../../src/base/ids.ts';
import { commonFaults, toServiceError } from '../../../src/platform/api/errors.ts';
import { OperatorJson, operatorCaller } from '../../../src/platform/api/operator-json.ts';
import { JournalError } from '../../../src/platform/audit/contract.ts';
import { StoreError } from '../../../src/platform/database/contract.ts';

const account = assertDefined(parseAccountId('999999999999'), 'account');
const region = assertDefined(parseRegion('us-east-1'), 'Region');
const service = { name: 'lockholm', eventSource: 'lockholm', operations: new Map() };
const protocol = new OperatorJson(service, operatorCaller(1, account), region);
const told = (cause: Error): string =>
  JSON.parse(String(protocol.errorReply(toServiceError(cause, commonFaults)).body)).message;

test('an operator is told that the disk is full, and what to do', () => {
  const full = 'The audit log cannot be written: no space (ENOSPC). Make room.';
  assert.match(
    told(new JournalError('full', full)),
    /^The audit log cannot be written: no space.*Make room\. Until/,
  );
  assert.match(told(new StoreError('full', 'no space is left for the store')), /^no space is left/);
});

test('an operator gets no details of other internal errors', () => {
  assert.match(told(new Error('a secret')), /^The request was rejected because an internal exception/);
});
