import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noRoleMessage } from '../../../src/base/aws/no-role-message.ts';

const messageFor = (claims: Record<string, unknown>) =>
  noRoleMessage('111122223333', 'ana', claims).join('\n');

test('a failed login shows each claim with groups or roles, under its name in a trust policy', () => {
  const message = messageFor({
    groups: ['/ops'],
    roles: 'Admin',
    realm_access: { roles: ['a'] },
    nonce: 'secret',
  });
  assert.match(message, /^ {2}groups: "\/ops"\n {2}roles: "Admin"\n {2}realm_access\/roles: "a"$/m);
  assert.doesNotMatch(message, /secret/);
});

test('a failed login names what the token lacks', () => {
  assert.match(messageFor({ groups: [], roles: null }), /no groups and no roles/);
  assert.match(messageFor({ _claim_names: { groups: 'src1' } }), /no groups and no roles.*too many/s);
  assert.match(messageFor({ email: 'ana@example.com' }), /email as verified/);
  assert.doesNotMatch(messageFor({ email: 'ana@example.com', email_verified: true }), /verified/);
});

test('the claims of a token cannot control the terminal', () => {
  assert.doesNotMatch(messageFor({ '\u009bgroups': ['\u001b[2J\u202e'] }).replaceAll('\n', ''), /\p{C}/u);
});
