import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isOpenTrust } from '../../src/policy/open-trust.ts';

test('a statement that only lets tokens set tags or a source identity does not open a role to everybody', () => {
  const Principal = { Federated: 'arn:aws:iam::111122223333:oidc-provider/id.example.com' };
  const isOpen = (actions: object) =>
    isOpenTrust(JSON.stringify({ Statement: { Effect: 'Allow', Principal, ...actions } }));
  assert.equal(isOpen({ Action: ['sts:TagSession', 'sts:SetSourceIdentity'] }), false);
  assert.equal(isOpen({ Action: ['sts:TagSession', 'sts:AssumeRoleWithWebIdentity'] }), true);
  assert.equal(isOpen({ NotAction: 'sts:TagSession' }), true);
});
