import assert from 'node:assert/strict';
import { test } from 'node:test';
import { operations } from '../../src/base/aws/shapes/kms.ts';
import { findGaps } from '../../tools/release/model-gaps.ts';

test('the comparison with botocore finds a new operation, member, response and enumeration value', () => {
  const model = {
    operations: {
      CreateGrant: { input: { shape: 'Request' } },
      EnableKey: { output: { shape: 'Response' } },
      NewOperation: {},
    },
    shapes: {
      Request: { members: { Operations: { shape: 'List' }, NewMember: { shape: 'List' } } },
      Response: { members: { NewMember: { shape: 'List' } } },
      List: { member: { shape: 'GrantOperation' } },
      GrantOperation: { enum: ['Sign', 'NewValue'] },
    },
  };
  assert.deepEqual(findGaps(model, new Map(Object.entries(operations))), [
    'GrantOperation=NewValue',
    'NewOperation',
    'Request.NewMember',
    'Response.NewMember',
  ]);
});
