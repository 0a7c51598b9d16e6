import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HttpHead } from '../../src/base/net/http-head.ts';
import { pointToConsole } from '../../src/server/api-process/console/listener.ts';
import { widestHost } from '../../src/settings/console.ts';
import { loadSettings } from '../../src/settings/settings.ts';

const load = (flags: Record<string, string>) => () => loadSettings({ flags, env: {}, cwd: '/' });
const consoleListen = '0.0.0.0:4567';

test('beyond loopback the console needs TLS, its own or that of a proxy', () => {
  assert.throws(load({ consoleListen }), /beyond loopback the console needs TLS/);
  assert.throws(load({ consoleListen, consoleUrl: 'http://console.example.com' }), /is not allowed/);
  assert.throws(load({ consoleListen, consoleUrl: 'https://example.com/console' }), /without a path/);
  assert.throws(load({ consoleListen, tls: 'auto', dev: 'on' }), /other machines may reach 0\.0\.0\.0/);
  load({ consoleListen, tls: 'auto' })();
  assert.equal(
    load({ consoleListen, consoleUrl: 'https://example.com/' })().consoleUrl,
    'https://example.com',
  );
  assert.equal(load({ consoleListen: 'off' })().consoleListen, 'off');
});

test("a browser at the API's root is pointed to the console, and no other client is", async () => {
  const at = (host: string, target = '/', accept = 'text/html') =>
    pointToConsole(
      new HttpHead('GET', target, ['Host', host, 'Accept', accept], ''),
      'http://127.0.0.1:4567',
      (head) => head.get('host') === 'bucket.s3.test',
    );
  assert.deepEqual((await at('localhost:4566'))?.headers, ['Location', 'http://127.0.0.1:4567/']);
  assert.match(String((await at('kms.example.com'))?.body), /on the server's own machine/);
  for (const other of [
    at('bucket.s3.test'),
    at('localhost', '/?Action=x'),
    at('localhost', '/b'),
    at('localhost', '/', '*/*'),
  ])
    assert.equal(other, undefined);
});

test('only console-url, which custodians approve, can put a host name into sign-in links', () => {
  const named = { consoleListen: 'console.example.com:4567', tls: 'auto' };
  assert.throws(load(named), /with a host name, also set console-url/);
  load({ ...named, consoleUrl: 'https://console.example.com:4567' })();
});

test("the server is reachable from other machines if the API's listener is, or the console's", () => {
  const host = (flags: Record<string, string>) => widestHost(load(flags)());
  assert.equal(host({}), '127.0.0.1');
  assert.equal(host({ consoleListen, consoleUrl: 'https://example.com' }), '0.0.0.0');
  assert.equal(host({ listen: '192.0.2.1:4566', consoleListen: '127.0.0.1:4567' }), '192.0.2.1');
});
