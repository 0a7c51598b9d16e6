import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as variables from '../../src/settings/hsm-variables.ts';
import { loadSettings } from '../../src/settings/settings.ts';

const loadWith = (env: NodeJS.ProcessEnv) => loadSettings({ flags: {}, env, cwd: import.meta.dirname });

test('the variables of `lockholm hsm` do not keep a server from starting in the same shell', () => {
  for (const name of Object.values(variables).filter((value) => typeof value === 'string'))
    assert.deepEqual(loadWith({ [name]: 'value' }), loadWith({}), name);
});
