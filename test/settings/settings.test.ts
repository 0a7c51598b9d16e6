import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { rootCertificates } from 'node:tls';
import { verifierKey } from '../../src/base/tlog/note.ts';
import { flag } from '../../src/settings/parsers.ts';
import { NotAllowed } from '../../src/settings/problems.ts';
import { freezeSettings, loadSettings, type Settings } from '../../src/settings/settings.ts';
import { settingRows, writtenRows } from '../../src/settings/table.ts';
import { file, folder, load, problems } from './settings-fixture.ts';

const witness = (name: string) => `${verifierKey('witness', name, Buffer.alloc(32)).text} https://${name}`;

test('defaults need no file', () => {
  assert.deepEqual(load(), {
    data: join(folder, 'data'),
    as: 'server',
    servers: { allow: null, profile: null, zones: null, address: null },
    listen: { host: '127.0.0.1', port: 4566 },
    dev: false,
    devOpen: false,
    init: null,
    s3Domain: [],
    s3CustomerKeys: 'tls',
    s3OldSignatures: 'on',
    tls: 'off',
    tlsCert: null,
    tlsKey: null,
    seal: join(folder, 'data', 'seal'),
    sealCommand: null,
    sealPkcs11: null,
    recoveryFolder: null,
    sandbox: 'on',
    regions: [],
    logLevel: 'info',
    auditBudget: 1024 ** 3,
    journalSegmentSize: 256 * 1024 * 1024,
    auditRetentionDays: 0,
    witnesses: [],
    domainKeyRotationDays: 30,
    objects: null,
    objectsEndpoint: null,
    objectsCa: null,
    objectsCredentials: null,
    objectsGraceDays: 30,
    objectsUploadMemory: 128 * 1024 ** 2,
    abandonedUploadDays: 7,
    backup: null,
    backupEndpoint: null,
    backupCa: null,
    backupCredentials: null,
    backupDays: 7,
    scrubDays: 30,
    scrubBudget: 10 * 1024 ** 3,
    onDemandBackups: null,
    allowSingleDisk: 'no',
    backupOutage: 'refuse',
    backupStopTimeout: 120,
    backupVolumeInterval: 300,
    anonymousRequests: 100,
    jsonValues: 20_000,
    drainTimeout: 10,
    maxConnections: 10_000,
    maxConnectionsPerAddress: 1000,
    trustedProxies: [],
    keyQuota: 100_000,
    requestQuotas: 'off',
    attestationRoots: null,
    webIdentityIssuers: [],
    store: null,
    httpsProxy: null,
    httpProxy: null,
    proxyBypass: [],
    storePasswordFile: null,
    storeSize: 0,
    storeWait: 45,
    nodes: 1,
    webIdentityKeys: [],
    xksAllowList: [],
    hsmNetwork: '127.96',
    hsmPort: 2223,
    adminListen: null,
    adminPeers: null,
    heartbeatUrlFile: null,
    xksListen: null,
    xksUrl: null,
    publicUrl: null,
    xksTlsCert: null,
    xksTlsKey: null,
    consoleListen: null,
    consoleUrl: null,
    signIn: null,
    signInClient: null,
    signInSecret: null,
    signInClaim: 'email',
    signInAccount: '000000000000',
    signInCa: null,
    issuerKeyHosts: [],
    volumeListen: null,
    volumeHost: null,
    volumeHostKey: join(folder, 'data', 'volume-host-key'),
    keyHost: null,
    keyHostKey: join(folder, 'data', 'key-host-key'),
    keyHostAllow: ['127.0.0.1', '::1'],
    hsmFiles: null,
    hsmHost: null,
    hsmHosts: [],
    hsmAllowList: [],
    hsmHostKey: join(folder, 'data', 'hsm-host-key'),
    devices: [],
    facts: [],
  });
});

const certificate = (index: number) =>
  new X509Certificate(rootCertificates[index] ?? '').raw.toString('base64');

const issuerFile = (name: string) =>
  `[{issuer: 'https://a.test', file: ${name}, accounts: ['000000000000']}]`;

function devicesFile(name: string, more = ''): string {
  const path = join(folder, `devices-${name}.yaml`);
  writeFileSync(path, `${name}: {module: /m.so, token: t, account: 000000000007${more}}`);
  return path;
}

test('the file of devices is read strictly, and an account keeps its zeros', () => {
  const devicesOf = (devices: string) => loadSettings({ flags: { devices }, env: {}, cwd: folder }).devices;
  assert.equal(devicesOf(devicesFile('a'))[0]?.account, '000000000007');
  assert.throws(() => devicesOf(devicesFile('a', ', pin: 1234')), /has no setting "pin"/);
  assert.throws(() => devicesOf(devicesFile('Upper')), /lower-case/);
  assert.throws(() => devicesOf('missing.yaml'), /ENOENT/);
  const shared = devicesFile('a', '}\nb: {module: /m.so, token: t, account: 000000000008');
  assert.throws(() => devicesOf(shared), /a and b give one token to two accounts/);
});

test('a flag overrides a variable, which overrides the file, for every setting', () => {
  const values: Readonly<Record<string, readonly [inFile: string, inVariable: string, inFlag: string]>> = {
    data: ['/d/file', '/d/variable', '/d/flag'],
    as: ['key-host', 'hsm-host', 'volume-host'],
    listen: ['h:1', 'h:2', 'h:3'],
    init: ['/i/file', '/i/variable', '/i/flag'],
    s3Domain: ['s3.one.example', 's3.two.example', 's3.three.example'],
    tlsCert: ['/c/file', '/c/variable', '/c/flag'],
    tlsKey: ['/k/file', '/k/variable', '/k/flag'],
    seal: ['/s/file', '/s/variable', '/s/flag'],
    sealCommand: ['cat /file', 'cat /variable', 'cat /flag'],
    recoveryFolder: ['/r/file', '/r/variable', '/r/flag'],
    sealPkcs11: [
      'pkcs11:token=file?module-path=/m&pin-source=/p',
      'pkcs11:token=variable?module-path=/m&pin-source=/p',
      'pkcs11:token=flag?module-path=/m&pin-source=/p',
    ],
    regions: ['[eu-west-1]', 'eu-west-2', 'eu-west-3,us-gov-west-1'],
    logLevel: ['error', 'warn', 'debug'],
    auditBudget: ['1MiB', '2 MiB', '3145728'],
    journalSegmentSize: ['1MiB', '2 MiB', '3145728'],
    auditRetentionDays: ['1', '2', '3'],
    witnesses: [witness('file'), witness('variable'), witness('flag')],
    domainKeyRotationDays: ['1', '2', '3'],
    objects: ['s3://file', 's3://variable/a', 's3://flag/a/b'],
    objectsEndpoint: ['http://h:1', 'http://h:2', 'https://h'],
    objectsCa: ['/c/file', '/c/variable', '/c/flag'],
    objectsCredentials: ['/c/file', '/c/variable', '/c/flag'],
    objectsGraceDays: ['1', '2', '3'],
    objectsUploadMemory: ['64MiB', '256MiB', '1GiB'],
    abandonedUploadDays: ['1', '2', '3'],
    backup: ['/a', '/b', '/c'],
    backupEndpoint: ['http://a', 'https://b', 'https://c:9000/'],
    backupCa: ['/a', '/b', '/c'],
    backupCredentials: ['/a', '/b', '/c'],
    backupDays: ['1', '2', '3'],
    scrubDays: ['1', '2', '3'],
    scrubBudget: ['1', '2', '3'],
    onDemandBackups: ['/l/file', '/l/variable', '/l/flag'],
    anonymousRequests: ['1', '2', '3'],
    jsonValues: ['20001', '20002', '20003'],
    drainTimeout: ['1', '2', '3'],
    backupStopTimeout: ['1', '2', '3'],
    backupVolumeInterval: ['1', '2', '3'],
    maxConnections: ['1', '2', '3'],
    maxConnectionsPerAddress: ['1', '2', '3'],
    trustedProxies: ['[10.0.0.1]', '10.0.0.0/8', '2001:db8::/32,10.0.0.3'],
    keyQuota: ['1', '2', '3'],
    attestationRoots: ['/c/file', '/c/variable', '/c/flag'],
    webIdentityIssuers: ['[https://a.test]', 'https://b.test', 'https://c.test/x, http://localhost:1'],
    webIdentityKeys: [issuerFile('a'), issuerFile('b'), issuerFile('c')],
    xksAllowList: [file('a: {}', 'a.yaml'), file('b: {}', 'b.yaml'), file('c: {}', 'c.yaml')],
    store: ['postgres://u@h/a', 'postgres://u@h/b', 'postgres://u@h/c'],
    storeSize: ['10000000', '20000000', '30000000'],
    storeWait: ['10', '20', '30'],
    storePasswordFile: ['/p/file', '/p/variable', '/p/flag'],
    nodes: ['2', '3', '4'],
    hsmNetwork: ['127.1.0.0/16', '127.2.0.0/16', '127.3.0.0/16'],
    hsmPort: ['1', '2', '3'],
    adminListen: ['h:1', 'h:2', 'h:3'],
    adminPeers: ['p:1', 'p:2', 'p:3'],
    heartbeatUrlFile: ['/h/file', '/h/variable', '/h/flag'],
    xksListen: ['localhost:1', 'localhost:2', 'localhost:3'],
    publicUrl: ['https://a.test', 'https://b.test', 'https://c.test'],
    xksUrl: ['https://a.test', 'https://b.test', 'https://c.test'],
    xksTlsCert: ['/a', '/b', '/c'],
    xksTlsKey: ['/a', '/b', '/c'],
    consoleListen: ['localhost:1', 'off', 'localhost:3'],
    consoleUrl: ['https://a.test', 'https://b.test', 'https://c.test'],
    signIn: ['https://a.test', 'https://b.test', 'https://c.test'],
    httpsProxy: ['a:1', 'http://b:2', 'https://u:p@c'],
    httpProxy: ['a:1', 'http://b:2', 'https://u:p@c'],
    proxyBypass: ['[a.test]', 'b.test', 'c.test,10.0.0.0/8'],
    signInClient: ['a', 'b', 'c'],
    signInSecret: ['a', 'b', 'c'],
    signInClaim: ['a', 'b', 'c'],
    signInAccount: ['"111111111111"', '222222222222', '333333333333'],
    signInCa: [certificate(0), certificate(1), certificate(2)],
    issuerKeyHosts: ['[a.test]', 'b.test', 'c.test, d.test'],
    volumeListen: ['h:1', 'h:2', 'h:3'],
    hsmAllowList: ['10.0.0.1', '10.0.0.2', '10.0.0.3'],
    hsmFiles: ['/h/file', '/h/variable', '/h/flag'],
    devices: [devicesFile('a'), devicesFile('b'), devicesFile('c')],
    facts: [
      '[{fact: tls, process: h1, declared-by: A, declared-at: "2026-01-01"}]',
      '[{fact: tls, process: h2, declared-by: A, declared-at: "2026-01-01"}]',
      '',
    ],
  };
  // These are valid only together with others.
  const partners: Readonly<Record<string, Readonly<Record<string, string>>>> = {
    objects: { objectsEndpoint: 'http://h:1', objectsCredentials: '/partner' },
    objectsEndpoint: { objects: 's3://bucket/a', objectsCredentials: '/partner' },
    storePasswordFile: { store: 'postgres://u@h/a' },
    nodes: { store: 'postgres://u@h/a' },
    tlsCert: { tlsKey: '/partner' },
    tlsKey: { tlsCert: '/partner' },
    xksTlsCert: { xksTlsKey: '/partner' },
    xksTlsKey: { xksTlsCert: '/partner' },
    signIn: { signInClient: 'a' },
  };
  const withTwoValues = [
    'tls',
    's3CustomerKeys',
    's3OldSignatures',
    'dev',
    'devOpen',
    'requestQuotas',
    'allowSingleDisk',
    'backupOutage',
    'sandbox',
  ];
  for (const row of settingRows) {
    if (row.isPart || withTwoValues.includes(row.name)) continue;
    const { name, key, env, takes } = row;
    const [inFile, inVariable, inFlag] = values[name] ?? assert.fail(`${name} is not tested`);
    const config = { config: file(`${key}: ${inFile}\n`), ...partners[name] };
    const parsed = (run: () => Settings) => JSON.stringify(run()[name]);
    const seen = [
      parsed(() => load()),
      parsed(() => load(config)),
      parsed(() => load(config, { [env]: inVariable })),
      ...(takes === undefined
        ? []
        : [parsed(() => load({ ...config, [name]: inFlag }, { [env]: inVariable }))]),
    ];
    assert.equal(new Set(seen).size, seen.length, `${name}: ${seen.join(' ')}`);
  }
});

test('every setting but the declared facts has a flag', () => {
  const without = writtenRows.filter(({ takes }) => takes === undefined).map(({ name }) => name);
  assert.deepEqual(without, ['facts']);
});

test('the settings file is named by a flag or a variable, and an empty one sets nothing', () => {
  file('log-level: debug\n', 'by-variable.yaml');
  assert.equal(load({}, { LOCKHOLM_CONFIG: 'by-variable.yaml' }).logLevel, 'debug');
  file('log-level: warn\n', 'by-flag.yaml');
  assert.equal(load({ config: 'by-flag.yaml' }, { LOCKHOLM_CONFIG: 'by-variable.yaml' }).logLevel, 'warn');
  assert.deepEqual(load({ config: file('# nothing yet\n') }), load());
  assert.match(
    problems(() => load({ config: 'none.yaml' }))[0] ?? '',
    /none\.yaml: .*cannot be read: ENOENT/,
  );
});

test('paths are relative to their source, and the default seal path follows the data folder', () => {
  assert.equal(load({ data: 'here' }).data, join(folder, 'here'));
  assert.equal(load({ data: 'here' }).seal, join(folder, 'here', 'seal'));
  const elsewhere = mkdtempSync(join(folder, 'etc-'));
  writeFileSync(join(elsewhere, 'l.yaml'), 'data: ./d\nseal: ../seal\n');
  const settings = load({ config: join(elsewhere, 'l.yaml') });
  assert.deepEqual([settings.data, settings.seal], [join(elsewhere, 'd'), join(folder, 'seal')]);
});

test('addresses are parsed and validated', () => {
  const listen = (text: string) => load({ listen: text }).listen;
  assert.deepEqual(listen('[::1]:0'), { host: '::1', port: 0 });
  assert.deepEqual(listen('kms.example.org:443'), { host: 'kms.example.org', port: 443 });
  for (const wrong of [
    '4566',
    'localhost',
    '::1:80',
    '[::1]',
    '[x]:1',
    'h:65536',
    'h:-1',
    'a b:1',
    ':80',
    'h:1 ',
  ]) {
    assert.match(
      problems(() => listen(wrong))[0] ?? '',
      /^--listen: ".*" is not allowed: HOST:PORT or/,
      wrong,
    );
  }
});

test('the address range for HSMs must be a /16 loopback network', () => {
  const refusal = (network: string) => problems(() => load({}, { LOCKHOLM_HSM_NETWORK: network }))[0] ?? '';
  for (const network of ['10.0.0.0/16', '127.0.0.0/8', '127.256.0.0/16', '127.1.2.0/16', 'loopback'])
    assert.match(refusal(network), /is not allowed: 127\.0\.0\.0\/16 to 127\.255\.0\.0\/16/);
});

test('invalid values are reported together, each with its setting, source and allowed values', () => {
  const config = file('log-level: loud\ndrain-timeout: 1.5\nmax-connections: many\nregions: [mars]\n');
  assert.deepEqual(
    problems(() => load({ config, journalSegmentSize: '1kb' }, { LOCKHOLM_AUDIT_RETENTION_DAYS: '' })),
    [
      'lockholm.yaml:4: regions: ["mars"] is not allowed: Region names such as eu-central-1, as a YAML list or separated ' +
        'by commas',
      'lockholm.yaml:1: log-level: "loud" is not allowed: one of debug, info, warn, error',
      '--journal-segment-size: "1kb" is not allowed: a size from 64KiB to 4GiB, in bytes or with KiB, MiB, GiB or TiB',
      'LOCKHOLM_AUDIT_RETENTION_DAYS: "" is not allowed: an integer from 0 to 36500',
      'lockholm.yaml:2: drain-timeout: 1.5 is not allowed: an integer from 0 to 3600',
      'lockholm.yaml:3: max-connections: "many" is not allowed: an integer from 1 to 1000000',
    ],
  );
});

test('an overridden value must be valid too', () => {
  const config = file('log-level: loud\n');
  assert.deepEqual(
    problems(() => load({ config, logLevel: 'info' }, { LOCKHOLM_LOG_LEVEL: 'quiet' })).map(
      (problem) => problem.split(' is not')[0],
    ),
    ['lockholm.yaml:1: log-level: "loud"', 'LOCKHOLM_LOG_LEVEL: "quiet"'],
  );
});

test('a file that is not a map of settings is refused with the location of the error', () => {
  const said = (text: string) => problems(() => load({ config: file(text) }))[0] ?? '';
  assert.match(said('- data\n'), /^lockholm\.yaml:1: settings are a map/);
  assert.match(said('data: "x\n'), /^lockholm\.yaml:\d: /);
  assert.match(said('data: a\ndata: b\n'), /^lockholm\.yaml:2: Map keys must be unique/);
  assert.match(said('data:\n'), /^lockholm\.yaml:1: data: null is not allowed: a path/);
  assert.match(said('? [a]\n: b\n'), /^lockholm\.yaml:1: .* is not a setting/);
});

test('the result is deeply frozen, and survives a JSON round trip', () => {
  const settings = load();
  assert.throws(() => Object.assign(settings.listen, { port: 1 }), TypeError);
  const crossed = freezeSettings(JSON.parse(JSON.stringify(settings)));
  assert.deepEqual(crossed, settings);
  assert.throws(() => Object.assign(crossed.listen, { port: 1 }), TypeError);
});

test('a boolean setting refuses the property names of Object.prototype', () => {
  for (const name of ['constructor', '__proto__']) assert.throws(() => flag(name), NotAllowed);
});
