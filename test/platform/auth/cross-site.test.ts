import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { crossSiteScreen } from '../../../src/platform/auth/dev/cross-site.ts';

type Headers = Readonly<Record<string, string>>;

const settings = {
  dev: true,
  s3Domain: ['example.org'],
  publicUrl: null,
  consoleUrl: 'https://console.example.net',
  xksUrl: null,
};
const BROWSER = { 'user-agent': 'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/140.0.0.0' };

function assertServed(expected: boolean, all: readonly Headers[], listener: 'api' | 'console' = 'api'): void {
  for (const headers of all) {
    const lines = Object.entries({ host: '192.0.2.1:4566', ...headers }).flat();
    const refusal = crossSiteScreen(settings, listener)?.(new HttpHead('GET', '/', lines, ''));
    assert.equal(refusal === undefined, expected, JSON.stringify(headers));
  }
}

test('only pages of this machine, of the server and of its domain may call', () => {
  const local = ['localhost:3000', '127.0.0.1', '[::1]', '192.0.2.1', 'app.example.org'];
  const others = ['192.0.2.2', '[2001:db8::1]', 'badexample.org', 'b.s3.amazonaws.com'];
  const from = (host: string): readonly Headers[] =>
    [{}, { 'sec-fetch-site': 'cross-site' }].flatMap((site) => [
      { ...BROWSER, ...site, origin: `http://${host}` },
      { ...BROWSER, ...site, referer: `http://${host}/` },
    ]);
  assertServed(true, local.flatMap(from));
  assertServed(false, [...others.flatMap(from), { origin: 'null' }]);
});

test('a page that hides its address is refused, with or without Sec-Fetch-Site', () => {
  assertServed(false, [
    { ...BROWSER, 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'script' },
    { ...BROWSER, 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' },
    { ...BROWSER, host: 'localhost.localstack.cloud:4566' },
    { ...BROWSER, host: '0.0.0.0:4566', authorization: 'Basic dGVzdA==' },
  ]);
});

test('programs, and addresses that the user opens, are served', () => {
  assertServed(true, [
    { 'user-agent': 'node', 'sec-fetch-mode': 'cors' },
    { 'user-agent': 'Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.0' },
    { authorization: 'AWS4-HMAC-SHA256 Credential=test', referer: 'https://example.com/' },
    { ...BROWSER, 'sec-fetch-site': 'none' },
    { ...BROWSER, host: 'lockholm:4566', 'upgrade-insecure-requests': '1' },
  ]);
});

test('other sites may link to the console, but not load its files or take its name', () => {
  const linked = { ...BROWSER, 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' };
  assertServed(true, [linked, BROWSER, { host: 'console.example.net' }], 'console');
  const refused = [
    { ...linked, 'sec-fetch-dest': 'script' },
    { host: 'example.net' },
    { origin: 'https://example.com' },
  ];
  assertServed(false, refused, 'console');
});

test('a refusal names its remedies', () => {
  const refusalOf = (...lines: string[]) =>
    crossSiteScreen(settings)?.(new HttpHead('GET', '/', lines, ''))?.message ?? '';
  assert.match(
    refusalOf('host', 'lockholm.example.com'),
    /--s3-domain lockholm.example.com.*LOCKHOLM_S3_DOMAIN/,
  );
  assert.match(
    refusalOf('host', 'localhost', 'sec-fetch-site', 'cross-site'),
    /host name.*Referer.*crossorigin/,
  );
});

test('the names of containers and of Kubernetes services are local', () => {
  const names = [
    'lockholm',
    'host.docker.internal',
    'lockholm.default.svc',
    'lockholm.default.svc.cluster.local',
  ];
  assertServed(
    true,
    names.map((name) => ({ host: `${name}:4566` })),
  );
});

test('a server without --dev has no such check', () => {
  assert.equal(crossSiteScreen({ ...settings, dev: false }), undefined);
});
