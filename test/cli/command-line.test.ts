import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withTarget } from '../../src/cli/client/command-line.ts';

test('a printed command gets those flags of the current one that it accepts', () => {
  const tenant = { profile: 'a $&' };
  const operator = { data: '/srv/data' };
  for (const [line, target, expected = line] of [
    [
      'lockholm policy remove-statement ARN -- -x',
      tenant,
      "lockholm policy remove-statement --profile 'a $&' ARN -- -x",
    ],
    ['aws kms revoke-grant', { ...operator, ...tenant }, "aws kms revoke-grant --profile 'a $&'"],
    ['lockholm admin storage erase', tenant, 'Ask the operator to run: lockholm admin storage erase'],
    ['lockholm policy who-can ACTION ARN', tenant, "lockholm policy who-can --profile 'a $&' ACTION ARN"],
    ['lockholm hsm key list --user NAME', tenant],
    ['lockholm hsm key list', operator, 'lockholm hsm key list --data /srv/data'],
    ['lockholm admin storage erase', operator, 'lockholm admin storage erase --data /srv/data'],
    [
      'lockholm account access-key deactivate A',
      operator,
      'lockholm account access-key deactivate --data /srv/data A',
    ],
    ['lockholm admin reload', operator, 'lockholm admin reload --data /srv/data'],
    [
      'lockholm custody declare --seal HOLDER',
      operator,
      'lockholm custody declare --data /srv/data --seal HOLDER',
    ],
    ['lockholm login a.join --trust-sender --profile new', tenant],
    ['lockholm account secure --profile new', { ...operator, ...tenant }],
    ['Move the seal.', tenant],
  ] as const)
    assert.equal(withTarget(line, target), expected);
});
