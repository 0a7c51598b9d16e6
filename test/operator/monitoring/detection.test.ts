import assert from 'node:assert/strict';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';
import { DAY_MS } from '../../../src/base/clock.ts';
import { distinguishedName, issueCertificate } from '../../../src/base/crypto/certificates.ts';
import { TrustMaterial } from '../../../src/base/files/trust/material.ts';
import { Validity } from '../../../src/base/files/trust/validity.ts';
import { HOME_REGION } from '../../../src/base/ids.ts';
import { JsonLog } from '../../../src/base/log.ts';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { FailedAuthentication } from '../../../src/operator/monitoring/failed-authentication.ts';
import { listProblems, Monitor } from '../../../src/operator/monitoring/monitor.ts';
import { allProblems, subsystems } from '../../../src/operator/subsystems.ts';
import { serverFiles } from '../../../src/operator/tls/tls.ts';
import { toCloudTrail } from '../../../src/platform/audit/cloudtrail.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { readJournalFiles } from '../../../src/platform/audit/journal/read-files.ts';
import { problemLevels } from '../../../src/platform/service/problems.ts';
import { collect, NODE, temporaryFolder } from '../../platform/audit/sample.ts';
import { openJournal } from '../../support/journal.ts';

const log = new JsonLog('error', () => undefined);

test('a flood of failed requests becomes one small event after a minute, without what may be a secret', async (t) => {
  const folder = await temporaryFolder(t);
  const journal = await openJournal(folder, { node: NODE, isLazy: true });
  const clock = { time: Date.now(), now: () => clock.time };
  const failures = new FailedAuthentication(
    { journal, clock, encodeEvent: createEncoder(NODE), region: HOME_REGION },
    log,
  );
  t.mock.timers.enable({ apis: ['setTimeout'] });
  failures.add(
    new HttpHead('GET', '/?X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F', [], ''),
    '192.0.2.1',
    'Expired',
  );
  const ofProxy = ['Authorization', 'AWS4-HMAC-SHA256 Credential=XKSAIOSFODNN7EXAMPLE/'];
  failures.add(new HttpHead('POST', '/', ofProxy, ''), '192.0.2.2', 'Expired');
  assert.equal(failures.problem, undefined);
  const head = new HttpHead('POST', '/', ['Authorization', 'AWS4-HMAC-SHA256 Credential=misplaced/'], '');
  for (let i = 0; i < 998; i += 1) failures.add(head, `fe80::${i}%${'z'.repeat(500)}`, 'Unknown');
  t.mock.timers.tick(60_000);
  t.mock.timers.reset();
  await journal.close();
  const records = (await collect(readJournalFiles(folder))).map((entry) => toCloudTrail(entry));
  assert.equal(records.length, 1);
  assert.partialDeepStrictEqual(records[0], {
    additionalEventData: {
      requests: 1000,
      errorCodes: { Expired: 2, Unknown: 998 },
      groups: [{ accessKeyId: 'AKIAIOSFODNN7EXAMPLE' }, { accessKeyId: 'XKSAIOSFODNN7EXAMPLE' }],
    },
  });
  assert.ok(JSON.stringify(records).length < 6000);
  assert.doesNotMatch(JSON.stringify(records), /misplaced/);
  assert.match(failures.problem ?? '', /^1000 requests/);
  clock.time += 301_000;
  assert.equal(failures.problem, undefined);
  // A second burst lasts for longer than the delay of the alert.
  for (let i = 0; i < 50; i += 1) failures.add(head, '192.0.2.1', 'Unknown');
  clock.time += 14 * 60_000;
  assert.match(failures.problem ?? '', /^50 requests/);
});

test('a state that cannot be read is a problem, and does not block or multiply inspections', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const hung = Promise.withResolvers<number>();
  const read = t.mock.fn(() => hung.promise);
  const problems = { read, kinds: {} };
  const monitor = new Monitor([{ definition: { problems }, started: undefined }], log);
  const kinds = async () => (await monitor.inspect()).map(({ kind }) => kind);
  const first = kinds();
  t.mock.timers.tick(3_000);
  assert.deepEqual(
    [await first, await kinds(), read.mock.callCount()],
    [['StateUnreadable'], ['StateUnreadable'], 1],
  );
  hung.reject(new Error('damaged'));
  assert.deepEqual(await kinds(), ['StateUnreadable']);
  read.mock.mockImplementation(async () => 7);
  assert.deepEqual([await monitor.inspect(), monitor.stateOf(problems)], [[], 7]);
});

test('problems are listed by level, and no two subsystems may declare the same kind', () => {
  const levels = allProblems.map(({ level }) => level);
  assert.deepEqual([...new Set(levels)], problemLevels);
  assert.deepEqual(levels, Object.values(Object.groupBy(levels, (level) => level)).flat());
  assert.throws(() => listProblems([subsystems.seal, subsystems.seal]), /same name/);
});

const now = Date.now();
const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

/** `from` and `to` are days from now. */
const certificate = ({
  name = 'kms.example.com',
  from = -1,
  to = 90,
  usage = x509.id_kp_serverAuth,
}): string =>
  issueCertificate({
    spki: publicKey.export({ type: 'spki', format: 'der' }),
    subject: distinguishedName({ CN: name }),
    issuer: distinguishedName({ CN: 'issuer' }),
    issuerKey: privateKey,
    from: new Date(now + from * DAY_MS),
    to: new Date(now + to * DAY_MS),
    extensions: Object.entries({
      [x509.id_ce_subjectAltName]: new x509.SubjectAlternativeName([new x509.GeneralName({ dNSName: name })]),
      [x509.id_ce_extKeyUsage]: new x509.ExtendedKeyUsage([usage]),
    }).map(
      ([extnID, value]) =>
        new x509.Extension({ extnID, extnValue: new OctetString(AsnConvert.serialize(value)) }),
    ),
  });

test('only a certificate that clients would accept replaces the one in use', () => {
  for (const [pem, expected] of [
    [certificate({}), /^accepted/],
    [certificate({ name: '*.example.com' }), /^accepted/],
    [certificate({}) + certificate({ name: 'unrelated', to: -1 }), /^accepted/],
    [certificate({ to: -1 }), /expired/],
    [certificate({}) + certificate({ name: 'issuer', to: -1 }), /expired/],
    [certificate({ from: 1 }), /not valid before/],
    [certificate({ usage: x509.id_kp_clientAuth }), /not for TLS servers/],
    [certificate({ name: 'shop.example.com' }), /none of the names/],
  ] as const)
    assert.match(
      new Validity(pem).refusalToReplace(new Validity(certificate({})), now) ?? 'accepted',
      expected,
    );
});

test('a short-lived certificate is reported only when its renewal is overdue', () => {
  const isReported = (from: number, to: number) =>
    new Validity(certificate({ from, to })).warning(now) !== undefined;
  assert.deepEqual(
    [isReported(-4, 2), isReported(-5, 1), isReported(-300, 15), isReported(-300, 13)],
    [false, true, false, true],
  );
});

test('a certificate or key in the wrong form is refused with its file and the cause', async (t) => {
  const folder = await temporaryFolder(t);
  const [cert, key] = [certificate({}), privateKey.export({ type: 'pkcs8', format: 'pem' })];
  const encrypted = (type: 'pkcs8' | 'sec1') =>
    privateKey.export({ type, format: 'pem', cipher: 'aes-128-cbc', passphrase: 'word' });
  for (const [certContent, keyContent, expected] of [
    [new X509Certificate(cert).raw, key, /\/cert is not PEM text. If it is DER, convert it/],
    [cert, privateKey.export({ type: 'pkcs8', format: 'der' }), /\/key is not PEM text/],
    [`${rootCertificates[0]}\n${cert}`, key, /the chain in \S+\/cert is in the wrong order/],
    [cert, encrypted('pkcs8'), /the key in \S+\/key is encrypted/],
    [cert, encrypted('sec1'), /the key in \S+\/key is encrypted/],
    [key, cert, /\/cert has no certificate in PEM/],
    [cert.slice(0, 200), key, /\/cert has a damaged certificate/],
    [rootCertificates[0] ?? '', key, /\/key does not contain the key of the certificate/],
  ] as const) {
    writeFileSync(`${folder}/cert`, certContent);
    writeFileSync(`${folder}/key`, keyContent);
    const source = serverFiles('--tls', `${folder}/cert`, `${folder}/key`);
    assert.throws(() => source.check(source.read()), expected);
  }
});

test('a certificate is not loaded with an empty key file, or with a key of another algorithm', async (t) => {
  const folder = await temporaryFolder(t);
  const settings = { tlsCert: `${folder}/cert`, tlsKey: `${folder}/key` };
  writeFileSync(settings.tlsCert, certificate({}));
  const outcomes = [];
  for (const key of [privateKey, undefined, generateKeyPairSync('ed25519').privateKey]) {
    writeFileSync(settings.tlsKey, key?.export({ type: 'pkcs8', format: 'pem' }) ?? '');
    const material = new TrustMaterial(serverFiles('--tls', settings.tlsCert, settings.tlsKey));
    material.close();
    outcomes.push(
      await Promise.try(() => material.current).then(
        () => 'loaded',
        ({ name }: Error) => name,
      ),
    );
  }
  assert.deepEqual(outcomes, ['loaded', 'TlsError', 'TlsError']);
});
