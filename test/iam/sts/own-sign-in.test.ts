import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ownSignIn } from '../../../src/lockholm-api/access-review/own-sign-in.ts';
import { policyOf } from '../../support/any-service.ts';
import { ACCOUNT } from '../../support/kms.ts';

test('an access review does not offer to remove the statement that the tagged tokens of colleagues need', () => {
  const settings = { signIn: 'https://id.example.com', signInClient: 'lockholm', signInClaim: 'email' };
  const signIn = ownSignIn(settings, ACCOUNT);
  assert.ok(signIn);
  const own = { Federated: signIn.arn };
  for (const [Principal, Action, use] of [
    [own, 'sts:TagSession', 'review'],
    [own, 'sts:SetSourceIdentity', 'review'],
    [own, ['sts:TagSession', 'sts:AssumeRoleWithWebIdentity'], 'none'],
    [{ Federated: `${signIn.arn}/other` }, 'sts:TagSession', 'none'],
  ])
    assert.deepEqual(signIn.usesOf(policyOf({ Effect: 'Allow', Principal, Action })), [use]);
});
