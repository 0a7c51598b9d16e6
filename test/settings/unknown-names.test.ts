import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { file, folder, load, problems } from './settings-fixture.ts';

test('unknown names are refused with their location and the closest match', () => {
  assert.deepEqual(
    problems(() => load({ config: file('log-level: info\nlisten-on: h:1\nlisen: h:1\nzzzzzzzz: 1\n') })),
    [
      'lockholm.yaml:2: "listen-on" is not a setting of Lockholm',
      'lockholm.yaml:3: "lisen" is not a setting of Lockholm (did you mean "listen"?)',
      'lockholm.yaml:4: "zzzzzzzz" is not a setting of Lockholm',
    ],
  );
  assert.deepEqual(
    problems(() => load({}, { LOCKHOLM_LISEN: 'h:1', OTHER: 'x' })),
    ['environment: LOCKHOLM_LISEN is not a setting of Lockholm (did you mean "LOCKHOLM_LISTEN"?)'],
  );
});

test('the variables that Kubernetes and Docker add are not mistaken for settings', () => {
  const injected = {
    LOCKHOLM_SERVICE_HOST: '10.0.0.11',
    LOCKHOLM_SERVICE_PORT: '4566',
    LOCKHOLM_SERVICE_PORT_API: '4566',
    LOCKHOLM_PORT: 'tcp://10.0.0.11:4566',
    LOCKHOLM_PORT_4566_TCP: 'tcp://10.0.0.11:4566',
    LOCKHOLM_PORT_4566_TCP_ADDR: '10.0.0.11',
    LOCKHOLM_ADMIN_SERVICE_HOST: '10.0.0.12',
    LOCKHOLM_ADMIN_PORT: 'tcp://10.0.0.12:9466',
    LOCKHOLM_NAME: '/shop/lockholm',
    LOCKHOLM_ENV_LOCKHOLM_DATA: '/data',
  };
  assert.deepEqual(load({}, injected), load());
  for (const name of ['LOCKHOLM_PORT', 'LOCKHOLM_ADMIN_PORT', 'LOCKHOLM_NAME'])
    assert.match(problems(() => load({}, { [name]: '4566' })).join(), /is not a setting/, name);
});

test('serve and init suggest the nearest flag, even one that their help leaves out', async () => {
  for (const command of ['serve', 'init']) {
    const { code, stderr } = await lockholm([command, '--key-qouta=5'], { cwd: folder });
    assert.equal(code, 2);
    assert.match(stderr, /unknown option '--key-qouta=5'\n\(Did you mean --key-quota\?\)/);
  }
});
