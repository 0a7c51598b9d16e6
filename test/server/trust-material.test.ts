/** Every kind of trust material is reported when it expires, and can be replaced. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { getCACertificates } from 'node:tls';
import { DAY_MS } from '../../src/base/clock.ts';
import { distinguishedName, issueCertificate } from '../../src/base/crypto/certificates.ts';
import { JsonLog } from '../../src/base/log.ts';
import { newKey, spkiOfKey } from '../../src/keys/hsm/certificates.ts';
import { serverProblems, type WatchedServer } from '../../src/operator/problems.ts';
import { openTrustList, type TrustUse } from '../../src/operator/tls/trust-list.ts';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';

interface Kind {
  /** Returns the settings that name the file, which has a certificate and its key. */
  flags?(file: string): Record<string, string>;
  /** The parameters in the URL of the database. */
  query?(file: string): string;
  /** What the operator does after changing the file, if anything. */
  readonly needs?: 'reload' | 'restart';
}

const OTHER_ALGORITHM = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
const xks = { xksListen: 'localhost:1', tls: 'auto' };
const bucket = (name: string, file: string) => ({
  [name]: 's3://bucket',
  [`${name}Endpoint`]: 'https://localhost:1',
  [`${name}Ca`]: file,
  [`${name}Credentials`]: file,
});
/** A new kind does not compile without an entry here. */
const kinds: Record<TrustUse, Kind> = {
  api: { flags: (file) => ({ tlsCert: file, tlsKey: file }) },
  'local-ca': { flags: () => ({ tls: 'auto' }) },
  xks: { flags: (file) => ({ ...xks, xksTlsCert: file, xksTlsKey: file }) },
  database: { query: (file) => `sslcert=${file}&sslkey=${file}` },
  'database-ca': { query: (file) => `sslrootcert=${file}` },
  'objects-ca': { flags: (file) => bucket('objects', file) },
  'backup-ca': { flags: (file) => bucket('backup', file) },
  'extra-ca': {},
  'xks-allow-list': { flags: () => ({ xksAllowList: 'list.yaml' }), needs: 'reload' },
  'attestation-roots': { needs: 'restart' },
};

/** Returns a certificate that has `days` left, and its key. */
function certificate(days: number) {
  const key = newKey();
  const name = distinguishedName({ CN: 'example' });
  const from = new Date(Date.now() - 1000 * DAY_MS);
  const to = new Date(Date.now() + days * DAY_MS);
  return {
    cert: issueCertificate({ spki: spkiOfKey(key), subject: name, issuer: name, issuerKey: key, from, to }),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

for (const [use, { flags, query, needs }] of Object.entries(kinds))
  test(`${use} is reported before and after it expires, and is replaced`, async (t) => {
    const folder = await temporaryFolder(t);
    const file = use === 'local-ca' ? join(folder, 'tls', 'ca.pem') : join(folder, 'material.pem');
    const install = (days: number): string => {
      const { cert, key } = certificate(days);
      writeFileSync(file, cert + key);
      if (use === 'local-ca') writeFileSync(join(folder, 'tls', 'ca.key'), key);
      return cert;
    };
    mkdirSync(join(folder, 'tls'));
    writeFileSync(join(folder, 'list.yaml'), 'proxy.example.com: { ca: material.pem }');
    install(400);
    const load = () => loadSettings({ flags: { data: folder, ...flags?.(file) }, env: {}, cwd: folder });
    const live = { current: load() };
    const start = async () => {
      const started = await openTrustList({
        live,
        database: query && parsePostgresUrl(`postgres://user@db/name?${query(file)}`),
        attestationRoots: use === 'attestation-roots' ? readFileSync(file, 'utf8') : undefined,
        extraAuthorities: use === 'extra-ca' ? file : undefined,
        log: new JsonLog('error', () => undefined),
      });
      t.after(() => started.close());
      return started;
    };
    let trust = await start();
    const problemsIn = (days: number): readonly string[] => {
      const entries = () => trust.entries().filter((entry) => entry.use === use);
      const clock = { now: () => Date.now() + days * DAY_MS };
      const server = {
        trust: { api: use === 'api' ? trust.api : undefined, entries },
        clock,
      } as unknown as WatchedServer;
      const names = [
        'CertificateUnusable',
        'CertificateExpired',
        'CertificateExpiring',
        'CertificateRejected',
      ] as const;
      return names.filter((name) => serverProblems.kinds[name].detect(server) !== undefined);
    };
    assert.deepEqual(problemsIn(0), []);
    assert.deepEqual(problemsIn(399), ['CertificateExpiring']);
    assert.deepEqual(problemsIn(401), [use === 'api' ? 'CertificateUnusable' : 'CertificateExpired']);

    if (needs === undefined)
      for (const damage of [
        () => install(-1),
        () => writeFileSync(file, ''),
        ...(['api', 'xks', 'database'].includes(use)
          ? [() => writeFileSync(file, certificate(3000).cert + OTHER_ALGORITHM)]
          : []),
      ]) {
        damage();
        trust.refresh();
        assert.deepEqual(problemsIn(0), ['CertificateRejected']);
      }

    const next = install(3000);
    if (needs === 'reload') live.current = load();
    trust.refresh();
    if (needs === 'restart') {
      assert.deepEqual(problemsIn(401), ['CertificateExpired']);
      trust = await start();
    }
    assert.deepEqual(problemsIn(401), []);
    if (use === 'extra-ca') assert.ok(getCACertificates().some((each) => each.trim() === next.trim()));
  });
