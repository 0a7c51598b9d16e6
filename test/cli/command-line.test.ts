import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withTarget } from '../../src/cli/command-line.ts';

test('a printed command gets those flags of the current one that it accepts', () => {
  const [tenant, operator] = [{ profile: 'a $&' }, { data: '/srv/data' }];
  for (const [line, target, expected = line] of [
    [
      'lockholm policy remove-statement ARN -- -x',
      tenant,
      "lockholm policy remove-statement --profile 'a $&' ARN -- -x",
    ],
    ['aws kms revoke-grant', { ...operator, ...tenant }, "aws kms revoke-grant --profile 'a $&'"],
    ['lockholm storage erase', tenant, 'Ask the operator to run: lockholm storage erase'],
    ['lockholm hsm key list --user NAME', tenant],
    ['lockholm hsm key list', operator, 'lockholm hsm key list --data /srv/data'],
    ['lockholm reload', operator, 'lockholm reload --data /srv/data'],
    [
      'lockholm custody declare --seal KEEPER',
      operator,
      'lockholm custody declare --data /srv/data --seal KEEPER',
    ],
    ['Move the seal.', tenant],
  ] as const)
    assert.equal(withTarget(line, target), expected);
});
