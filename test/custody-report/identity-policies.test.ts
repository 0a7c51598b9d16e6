/** The advice that takes identity policies away from one of the owner's own users or roles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { removePolicies } from '../../src/custody-report/evaluate/advise/identity-policies.ts';

test('the advice to leave a group warns that the group’s Deny statements end too', () => {
  const on = 'arn:aws:iam::111111111111:user/eve';
  const policy = 'limits of group/staff';
  const { steps, impact } = removePolicies(
    on,
    [{ kind: 'identity policy', on, id: 'Read', policy }],
    [{ policy, inline: 'limits', group: 'staff' }],
  );
  assert.deepEqual(steps, ['aws iam remove-user-from-group --user-name eve --group-name staff']);
  assert.match(impact.join(' '), /Deny/);
});
