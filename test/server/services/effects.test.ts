import assert from 'node:assert/strict';
import { test } from 'node:test';
import { effectsByAction } from '../../../src/server/platform/service/effects.ts';
import { services } from '../../../src/server/services/index.ts';
import { kmsService } from '../../../src/server/services/kms/index.ts';

test('every action has a declared effect', () => {
  for (const service of services) {
    const actions = [...effectsByAction([service]).keys()];
    assert.deepEqual(
      actions.filter((action) => !Object.hasOwn(service.effects, action.split(':')[1] ?? '')),
      [],
    );
  }
});

test('an action without a declared effect counts as control of the account', () => {
  assert.equal(effectsByAction([{ ...kmsService, effects: {} }]).get('kms:Encrypt'), 'account');
});
