/** The CA of `tls: auto` vouches only for the server, and the commands say when it must be replaced. */
import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, createServer } from 'node:tls';
import { AsnConvert } from '@peculiar/asn1-schema';
import { Certificate, id_ce_nameConstraints, NameConstraints } from '@peculiar/asn1-x509';
import { DAY_MS } from '../../src/base/clock.ts';
import { hasNameConstraints } from '../../src/base/crypto/certificates.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { type TlsCertificate, Validity } from '../../src/base/files/trust/validity.ts';
import { registerSet } from '../../src/cli/commands/admin/set.ts';
import { authorityKeyPath, authorityPath } from '../../src/operator/tls/authority-files.ts';
import { settleAuthority } from '../../src/operator/tls/settle-authority.ts';
import { apiCertificate } from '../../src/operator/tls/tls.ts';
import { findStartWarnings } from '../../src/server/supervisor/check.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { memoryServer } from '../backup/in-memory.ts';
import { setUp } from '../cli/doctor-checks.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { openTestAuthority } from '../support/test-authority.ts';

const SETTINGS = 'tls: auto\npublic-url: https://keys.example.com:4566\nlisten: "[2001:db8::1]:4566"';

/** Returns an installation whose `start` does what a server does with its CA when it starts. */
async function install(t: TestContext) {
  const { cwd, findings } = await setUp(t, SETTINGS);
  const config = join(cwd, 'lockholm.yaml');
  const load = (flags = {}) => loadSettings({ flags: { config, ...flags }, env: {}, cwd });
  const { data } = load();
  const { rows } = memoryServer().source;
  const authenticator = { authenticate: async () => [Buffer.alloc(33, 1)] };
  async function start(flags = {}) {
    await settleAuthority({ current: load(flags), given: load() }, rows, authenticator as never);
    const source = await apiCertificate(load(flags));
    assert.ok(source);
    return source;
  }
  const admin = (...words: string[]) =>
    words[0] === 'set' ? inThisProcess(registerSet, words, { cwd }) : lockholm(['admin', ...words], { cwd });
  return { data, config, load, start, admin, findings, ca: () => readFileSync(authorityPath(data), 'utf8') };
}

/** Whether Node.js accepts the certificate for `name` if it trusts `ca`. */
async function isAccepted(certificate: TlsCertificate, ca: string, name: string): Promise<boolean> {
  await using server = createServer(certificate, (socket) => socket.end()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({ host: '127.0.0.1', port, servername: name, ca, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { authorized } = socket;
  socket.destroy();
  return authorized;
}

test('the data folder has no key that can sign under a new CA, also after admin ca replace', async (t) => {
  const { data, start, admin, ca } = await install(t);
  const signingKeys = () =>
    readdirSync(join(data, 'tls'))
      .flatMap((name) => readFileSync(join(data, 'tls', name), 'utf8').split(/(?=-----BEGIN)/))
      .filter((block) => block.includes('PRIVATE KEY'))
      .filter((block) => new X509Certificate(ca()).checkPrivateKey(createPrivateKey(block)));
  await start();
  assert.equal(signingKeys().length, 0);
  const first = ca();
  writeFileSync(databasePath(data), '');
  assert.equal((await admin('ca', 'replace')).code, 0);
  const source = await start();
  assert.notEqual(ca(), first);
  assert.equal(signingKeys().length, 0);
  for (const name of ['keys.example.com', 'bucket.keys.example.com', 'localhost'])
    assert.ok(await isAccepted(source.read(), ca(), name), name);
  assert.ok(!(await isAccepted(source.read(), ca(), 'bank.example')));
});

test('a new CA has name constraints for the server, and a renamed machine keeps it', async (t) => {
  const { data, start, ca, findings } = await install(t);
  const hostname = t.mock.method(os, 'hostname', () => 'before');
  syncBuiltinESMExports();
  t.after(() => {
    hostname.mock.restore();
    syncBuiltinESMExports();
  });
  await start();
  const first = ca();
  const { extensions } = AsnConvert.parse(new X509Certificate(first).raw, Certificate).tbsCertificate;
  const found = extensions?.find(({ extnID }) => extnID === id_ce_nameConstraints);
  assert.ok(found?.critical && hasNameConstraints(first));
  const { permittedSubtrees = [] } = AsnConvert.parse(found.extnValue, NameConstraints);
  assert.deepEqual([...permittedSubtrees].map(({ base }) => base.dNSName ?? base.iPAddress).sort(), [
    '000000000000.localhost',
    '127.0.0.1/32',
    '2001:db8::1/128',
    '::1/128',
    'before',
    'keys.example.com',
    'localhost',
  ]);
  hostname.mock.mockImplementation(() => 'after');
  rmSync(authorityPath(data));
  const certificate = (await start()).read();
  assert.equal(ca(), first);
  for (const name of ['keys.example.com', 'before'])
    assert.ok(await isAccepted(certificate, first, name), name);
  assert.deepEqual(await findings('tls'), [{ Check: 'tls', Level: 'ok' }]);
});

test('a damaged or truncated ca.key stops the start, instead of serving a broken certificate', async (t) => {
  const { data, start } = await install(t);
  await start();
  const blocks = readFileSync(authorityKeyPath(data), 'utf8').split(/(?=-----BEGIN)/);
  const { cert } = (await openTestAuthority(join(data, 'other'))).issue([]);
  for (const damaged of [blocks.slice(0, 1), blocks.slice(0, 5), blocks.with(5, cert)]) {
    writeFileSync(authorityKeyPath(data), damaged.join(''));
    await assert.rejects(start(), /is not the key of the CA/);
  }
});

test('a running server has a certificate without a warning for as long as its CA has none', async (t) => {
  const { start, ca } = await install(t);
  const source = await start();
  const authority = new Validity(ca(), 'authorities');
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  let days = 0;
  for (; authority.warning(Date.now()) === undefined; days += 5, t.mock.timers.tick(5 * DAY_MS)) {
    const { cert } = source.read();
    const validity = new Validity(cert);
    assert.equal(validity.problem(Date.now()) ?? validity.warning(Date.now()), undefined, `day ${days}`);
    const { validFromDate, validToDate } = new X509Certificate(cert);
    assert.ok(+validToDate - +validFromDate <= 398 * DAY_MS);
  }
  assert.ok(days > 3500);
});

test('admin set refuses a name that needs a new CA, until the operator has chosen one', async (t) => {
  const { data, config, start, admin, ca } = await install(t);
  await start();
  writeFileSync(databasePath(data), '');
  const before = readFileSync(config, 'utf8');
  const change = 'public-url=https://new.example.com:4566';
  for (const pair of [change, 's3-domain=new.example.com', 'listen=192.0.2.1:4566']) {
    const { code, stderr } = await admin('set', pair);
    assert.equal(code, 2, pair);
    assert.match(stderr, /is not valid for (new\.example\.com|192\.0\.2\.1).*Nothing was changed/s);
  }
  assert.equal(readFileSync(config, 'utf8'), before);
  for (const pair of ['log-level=debug', 'public-url=https://keys.example.com', 's3-domain=keys.example.com'])
    assert.equal((await admin('set', pair)).code, 0, pair);
  const alias = await admin('set', 's3-domain=keys.example.com,lb.keys.example.com');
  assert.equal(alias.code, 0);
  assert.match(alias.stderr, /is not valid for \*\.lb\.keys\.example\.com/);

  const [, printed = ''] = /lockholm admin (ca replace .*)/.exec((await admin('set', change)).stderr) ?? [];
  assert.equal((await admin(...printed.split(' '))).code, 0);
  assert.equal((await admin('set', change)).code, 0);
  // With custodians, the earlier name is in force until they approve the change.
  const certificate = (await start({ publicUrl: 'https://old.example.com' })).read();
  for (const name of ['old.example.com', 'new.example.com'])
    assert.ok(await isAccepted(certificate, ca(), name), name);
});

test('a server starts with a name that its CA lacks, and doctor and serve --check report that', async (t) => {
  const { start, load, ca, findings } = await install(t);
  const earlier = { publicUrl: 'https://old.example.com' };
  await start(earlier);
  assert.deepEqual(await findStartWarnings(load(earlier)), []);
  assert.ok(await isAccepted((await start()).read(), ca(), 'old.example.com'));
  const [finding] = await findings('tls');
  assert.equal(finding?.Level, 'problem');
  assert.match(`${finding.Detail} ${finding.Command}`, /not valid for keys\.example\.com.*admin ca replace/);
  const [warning] = await findStartWarnings(load());
  assert.match(warning?.advice ?? '', /not valid for keys\.example\.com/);
});

test('a CA of an earlier release signs for new names, until the command of doctor replaces it', async (t) => {
  const { data, start, admin, ca, findings } = await install(t);
  await openTestAuthority(data);
  writeFileSync(databasePath(data), '');
  const [old, key] = [ca(), readFileSync(authorityKeyPath(data), 'utf8')];
  assert.equal((await admin('set', 's3-domain=new.example.com')).code, 0);
  assert.ok(await isAccepted((await start()).read(), old, 'new.example.com'));
  assert.equal(readFileSync(authorityKeyPath(data), 'utf8'), key);
  assert.equal(hasNameConstraints(old), false);
  const [finding] = await findings('tls');
  assert.equal(finding?.Level, 'problem');
  assert.equal((await admin(...(finding.Command ?? '').split(' ').slice(2))).code, 0);
  await start();
  assert.deepEqual(await findings('tls'), [{ Check: 'tls', Level: 'ok' }]);
});
