/**
 * `lockholm init` up to its first write, and the checks of `doctor`.
 * test/system/platforms/production.platform.test.ts has a whole run.
 */
import '../support/separate-disks.ts';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { createFileDurably } from '../../src/base/files/durable-file.ts';
import { registerSet } from '../../src/cli/commands/admin/set.ts';
import { registerInit } from '../../src/cli/commands/init/index.ts';
import { runChecks } from '../../src/cli/doctor/diagnose.ts';
import { type DoctorContext, examine } from '../../src/cli/doctor/examine.ts';
import { filesBeside } from '../../src/cli/installation/layout.ts';
import { addServerOptions, resolveDataFolders } from '../../src/cli/program/program.ts';
import { completeAnswers, readAnswers } from '../../src/cli/setup/answers.ts';
import { planServer } from '../../src/cli/setup/plan.ts';
import { requireFreePorts } from '../../src/cli/setup/preflight.ts';
import { checkUnitText } from '../../src/cli/setup/routine-checks.ts';
import { commandsForNewFolders, unitText } from '../../src/cli/setup/service.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import { openLocalAuthority } from '../../src/operator/tls/local-authority.ts';
import { serverNames } from '../../src/operator/tls/server-names.ts';
import { recordDrill } from '../../src/server/drill-record.ts';
import { findStartProblems } from '../../src/server/supervisor/check.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { settingRows } from '../../src/settings/table.ts';
import { inThisProcess } from '../support/command-line.ts';
import { person } from '../support/custodians.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';

const cwd = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-init-')));
after(() => rmSync(cwd, { recursive: true, force: true }));
const at = (path: string): string => join(cwd, path);
const disks = ['disk', 'stick', 'backup', 'safe'].map(at);
for (const disk of disks) mkdirSync(disk, { mode: 0o700 });
process.env.TEST_DISKS = [cwd, ...disks].join(':');
const env = { XDG_CONFIG_HOME: at('.config'), TEST_DISKS: process.env.TEST_DISKS };
for (const name of ['ana', 'ben', 'cho', 'dee', 'eve']) writeFileSync(at(`${name}.pub`), person(name).sshKey);
mkdirSync(at('used'));
writeFileSync(at('used/seal'), 'precious');
const noTerminal = { input: new PassThrough(), output: new PassThrough() };
const planOf = async (flags: Record<string, string>) =>
  planServer(
    await completeAnswers(
      readAnswers({ folder: at('new'), jurisdiction: 'DE', provider: 'nobody', ...flags }),
      noTerminal,
    ),
  );

const provider = await startOidcIssuer();
after(provider.stop);
const SIGN_IN =
  `--listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --console-listen off --sign-in ${provider.url}/honest ` +
  '--sign-in-client lockholm --sign-in-operator us --administrators admins';

for (const [flags, code, message] of [
  [
    '--dry-run --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0',
    0,
    /anonymous-requests.*GB a day.*audit-retention-days=365/s,
  ],
  ['--jurisdiction Germny', 2, /--jurisdiction is not valid.*Germany/],
  ['--provider Acme', 2, /no terminal.*--provider-jurisdiction/s],
  ['--legal-orders maybe', 2, /yes, no/],
  ['--legal-orders yes', 2, /needs --custodians/],
  ['--custodians ana.pub,ben.pub', 2, /at least 3/],
  ['--custodians ana.pub,ben.pub,used/seal', 2, /not a public key/],
  ['--custodians ana.pub,ben.pub,cho=ben.pub', 2, /the same key/],
  ['--custodians ana.pub,ben.pub,cho.pub --approvals 2', 2, /no one to spare/],
  ['--public-url http://example.com', 2, /such as https/],
  ['--tls off', 2, /needs TLS/],
  ['--tls-cert ana.pub --tls-key ben.pub', 1, /cannot be used/],
  ['--store postgres://u:precious@db/x', 2, /--store-password-file/],
  ['--data a\nUser=root', 2, /control character/],
  ['--seal used/seal', 2, /never overwritten/],
  ['--seal used', 2, /name a file, such as \S+used\/seal/],
  ['--backup used', 2, /not empty/],
  ['--seal new/data/seal', 2, /a folder of their own/],
  ['--seal stick/seal', 2, /its copy .* would be on that disk/],
  ['--account 1234', 2, /twelve digits/],
  ['--administrators admins', 2, /needs --sign-in/],
  ['--sign-in https://id.test --sign-in-client c', 2, /no terminal.*--administrators.*--sign-in-operator/s],
  [`${SIGN_IN} --sign-in-operator Microsoft`, 2, /no terminal.*--sign-in-jurisdiction/s],
  [SIGN_IN.replace(/admins$/, ','), 2, /no terminal.*--administrators/s],
  [`${SIGN_IN} --administrators staff`, 2, /--administrators once/],
  ['--jurisdiction US --jurisdiction DE', 2, /--jurisdiction once/],
  [`${SIGN_IN} --groups-claim aud`, 2, /could allow everybody/],
  [`${SIGN_IN} --sign-in-ca ana.pub`, 2, /a certificate in PEM/],
  [`${SIGN_IN} --sign-in ${provider.url}/liar`, 2, /calls itself \S+\/honest/],
  [`${SIGN_IN} --sign-in http://127.0.0.1:1`, 2, /could not be read.*check --sign-in/],
  ['check init.yaml', 2, /belongs to no flag/],
] as const)
  test(`init ${JSON.stringify(flags.replace(SIGN_IN, 'with sign-in').replace(provider.url, 'ISSUER'))} writes nothing`, async () => {
    const before = readdirSync(cwd, { recursive: true });
    const answers = flags.includes('--jurisdiction') ? flags : `--jurisdiction DE ${flags}`;
    const args = `init --folder new --allow-single-disk yes --provider nobody ${answers}`.split(' ');
    const run = await inThisProcess(registerInit, args, { cwd, env });
    assert.match(run.stdout + run.stderr, message);
    assert.doesNotMatch(run.stderr, /precious/);
    assert.deepEqual([run.code, readdirSync(cwd, { recursive: true })], [code, before]);
  });

test('on-demand backups get a folder beside the backup, but not under custodians or for a bucket', async () => {
  const folderOf = async (flags: Record<string, string>) => (await planOf(flags)).settings.onDemandBackups;
  assert.equal(await folderOf({ backup: at('backup/repository') }), at('backup/repository-on-demand'));
  assert.equal(await folderOf({ backup: at('backup') }), null, 'beside a whole disk is another disk');
  assert.equal(await folderOf({ 'on-demand-backups': at('stick/own') }), at('stick/own'));
  const custodians = ['ana', 'ben', 'cho'].map((name) => at(`${name}.pub`)).join();
  assert.equal(await folderOf({ custodians }), null);
  const bucket = { 'backup-endpoint': 'https://s3.example.com', 'backup-credentials': at('used/seal') };
  assert.equal(await folderOf({ backup: 's3://backups/lockholm', ...bucket }), null);
});

test('the guide gives a reason for each setting whose default differs between init and --dev', async () => {
  const { settings } = await planOf({ 'public-url': 'https://keys.example.com:4566' });
  const ofDev = loadSettings({ flags: { dev: 'true' }, env: {}, cwd: at('new') });
  const guide = readFileSync(join(import.meta.dirname, '../../docs/getting-started/testing.md'), 'utf8');
  const [, section = ''] = guide.split('## How a real server differs');
  const unexplained = settingRows.filter(
    ({ name, key }) => !isDeepStrictEqual(settings[name], ofDev[name]) && !section.includes(`${key}\``),
  );
  assert.deepEqual(
    unexplained.map(({ key }) => key),
    [],
  );
  assert.deepEqual(settings.s3Domain, ['keys.example.com']);
  assert.deepEqual((await planOf({ 'public-url': 'https://192.0.2.1:4566' })).settings.s3Domain, []);
});

test('a server is for the company itself, unless it has customers or legal orders', async () => {
  const ownAccounts = async (flags: Record<string, string>) =>
    (await planOf(flags)).settings.facts.flatMap(({ fact, about }) =>
      fact === 'selfhosted' ? about.account : [],
    );
  assert.deepEqual(await ownAccounts({}), ['000000000000']);
  assert.deepEqual(await ownAccounts({ account: '011122223333' }), ['000000000000', '011122223333']);
  assert.deepEqual(await ownAccounts({ 'self-hosted': 'no' }), []);
  const custodians = ['ana', 'ben', 'cho'].map((name) => at(`${name}.pub`)).join();
  assert.deepEqual(await ownAccounts({ custodians, 'legal-orders': 'yes' }), []);
});

test('sign-in opens the console to colleagues, unless a proxy decides its address', async () => {
  const flags = {
    'public-url': 'https://keys.example.com:4566',
    'sign-in': 'https://id.example.com',
    'sign-in-client': 'lockholm',
    'sign-in-operator': 'us',
    administrators: 'admins',
  };
  const { consoleListen, consoleUrl } = (await planOf(flags)).settings;
  assert.deepEqual(
    [consoleListen, consoleUrl],
    [{ host: '::', port: 4567 }, 'https://keys.example.com:4567'],
  );
  assert.equal((await planOf({ ...flags, 'trusted-proxies': '127.0.0.1' })).settings.consoleListen, null);
});

test('the custody report learns who runs the identity provider, and under which jurisdiction', async () => {
  const { settings } = await planOf({
    'sign-in': 'https://id.example.com/staff',
    'sign-in-client': 'lockholm',
    'sign-in-operator': 'Acme ID',
    'sign-in-jurisdiction': 'US',
    administrators: 'admins',
  });
  const facts = settings.facts.map(({ fact, about }) => [fact, ...Object.values(about)].join());
  assert.ok(
    facts.some((fact) => fact.includes('id.example.com/staff') && fact.includes('Acme ID')),
    facts.join('\n'),
  );
  assert.ok(
    facts.some((fact) => fact.startsWith('jurisdiction,') && fact.includes('US')),
    facts.join('\n'),
  );
});

test('the weekly checks start with the server, and run as its user, in its sandbox', async () => {
  const site = { settings: (await planOf({})).settings, layout: filesBeside('/etc/lockholm.yaml') };
  assert.match(unitText(site), /^Wants=.* lockholm-check\.timer$/m);
  const unit = checkUnitText(site);
  assert.deepEqual(unit.match(/(?<=^Exec\w+=(?:"[^"]+"|[^"\s]+) )\w+/gm), ['audit', 'doctor', 'admin']);
  assert.match(unit, /^User=lockholm$.*^NoNewPrivileges=yes$/ms);
  assert.doesNotMatch(unit, /^Restart|WantedBy/m);
});

test('a port that is in use is refused', async () => {
  await using other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const { port } = other.address() as AddressInfo;
  const line = `init --dry-run --folder new --allow-single-disk yes --jurisdiction DE --provider nobody --public-url https://127.0.0.1:${port}`;
  const { stderr } = await inThisProcess(registerInit, line.split(' '), { cwd, env });
  assert.match(stderr, /already in use.*change --listen/);

  // Each node has its own port for metrics.
  const { layout, settings } = await planOf({ listen: '127.0.0.1:0', 'console-listen': 'off' });
  for (const nodes of [1, 2]) {
    const adminListen = { host: '127.0.0.1', port: port + 1 - nodes };
    await assert.rejects(
      requireFreePorts({ layout, settings: { ...settings, nodes, adminListen } }),
      /already in use.*change --admin-listen/,
    );
  }
});

test('a system service is told how to write to a new folder', async () => {
  const { settings } = await planOf({ backup: '/backup-old' });
  const layout = { ...filesBeside('/etc/lockholm.yaml'), unit: at('unit') };
  writeFileSync(layout.unit, unitText({ layout, settings }));
  assert.deepEqual(commandsForNewFolders({ layout, settings }), []);
  const commands = commandsForNewFolders({ layout, settings: { ...settings, backup: '/usr/backup' } });
  assert.match(commands.join(), /^chown -R lockholm: \/usr\/backup .*ReadWritePaths/);
});

test('a file of answers gives rules for legal orders, and flags override it', async () => {
  const people = 'custodians: [ana.pub, ben.pub, cho.pub]\ncounsel: [dee.pub, eve.pub]';
  writeFileSync(at('answers.yaml'), `${people}\nlegal-orders: true\ndata: there\nbackup-days: 3`);
  const { rules, settings } = await planOf({ answers: at('answers.yaml'), 'backup-days': '9' });
  assert.deepEqual(rules?.actions.disclose, { custodian: 1, counsel: 1 });
  assert.deepEqual([settings.data, settings.backupDays], [at('there'), 9]);
});

test('the unit of a system service keeps its sandbox, and can use its folders and its port', async () => {
  const { settings } = await planOf({
    data: '/d',
    seal: '/etc/a 100%/seal',
    backup: '/b',
    'public-url': 'https://k.test',
  });
  assert.match(
    unitText({ settings, layout: filesBeside('/etc/lockholm.yaml') }),
    /User=lockholm.*ProtectSystem=full\nReadWritePaths="-\/etc\/a 100%%"\n#.*AmbientCapabilities=CAP_NET_BIND/s,
  );
});

test('a file that appears meanwhile is not replaced', async () => {
  await assert.rejects(createFileDurably(at('used/seal'), 'new', 0o600), { code: 'EEXIST' });
  assert.equal(readFileSync(at('used/seal'), 'utf8'), 'precious');
});

test('commands find the installed settings, but not for a new server, another data folder or another program', async () => {
  const file = at('.config/lockholm/lockholm.yaml');
  mkdirSync(at('.config/lockholm'), { recursive: true });
  writeFileSync(file, '');
  const { unit } = filesBeside(file);
  writeFileSync(unit, unitText(await planOf({})));
  const register = (program: Command) => {
    for (const name of ['serve', 'status'])
      addServerOptions(program.command(name)).action(({ config }) => console.log(config ?? ''));
    resolveDataFolders(program, ({ data = '/installed' }) => data);
  };
  const found: string[] = [];
  for (const line of ['status', 'status --data /installed', 'status --data /other', 'serve'])
    found.push((await inThisProcess(register, line.split(' '), { cwd, env })).stdout.trim());
  assert.deepEqual(found, [file, file, '', '']);
  for (const [LOCKHOLM_DATA, expected] of [
    [at('.config/lockholm/data'), file],
    ['/other', ''],
  ] as const) {
    const fileOf = async (...words: string[]) =>
      (await inThisProcess(register, words, { cwd, env: { ...env, LOCKHOLM_DATA } })).stdout.trim();
    assert.equal(await fileOf('status'), expected);
    assert.equal(await fileOf('serve'), expected);
    assert.equal(await fileOf('serve', '--data', '/scratch'), '');
  }
  writeFileSync(unit, 'ExecStart=/bin/sh serve');
  assert.equal((await inThisProcess(register, ['status'], { cwd, env })).stdout, '\n');
});

test('admin set writes no invalid settings', async () => {
  const { code, stderr } = await inThisProcess(registerSet, ['set', 'tls-cert=file'], { cwd, env });
  assert.match(stderr, /must be set together/);
  assert.deepEqual([code, existsSync(at('lockholm.yaml'))], [2, false]);
});

test('doctor reports each defect of a stopped server, with a command', async (t) => {
  const data = at('disk');
  const seal = at('stick/seal');
  const backup = at('backup');
  const config = at('doctor.yaml');
  writeFileSync(config, (await planOf({ data, seal, backup, 'recovery-folder': at('safe') })).settingsText);
  createSealFile(seal);
  await initRepository(backup, 'id');
  for (const copy of ['safe/seal', 'backup/seal']) copyFileSync(seal, at(copy));
  const { cert, key } = (
    await openLocalAuthority(data, serverNames(loadSettings({ flags: { config }, env: {}, cwd })))
  ).issue([]);
  writeFileSync(at('tls.pem'), cert + key);
  copyFileSync(config, at('safe/lockholm.yaml'));
  const drill = { time: Date.now(), passed: true, repository: backup, seal, unproved: 0 };
  await recordDrill(data, drill);

  async function problems(
    flags: Record<string, string> = {},
    query: DoctorContext['query'] = () => undefined,
    accepted: readonly string[] = [],
  ) {
    const doctorContext = await examine(
      { config, ...flags },
      {
        settings: (given) => loadSettings({ flags: given, env: {}, cwd }),
        startProblems: findStartProblems,
        describeSeal: async (settings) => new ServerSeal(settings.seal, () => settings).describe(),
      },
    );
    const found = (await runChecks({ ...doctorContext, query }, accepted)).filter(
      ({ Level }) => Level === 'problem',
    );
    assert.ok(found.every(({ Command }) => Command));
    assert.equal(found.shift()?.Check, 'server');
    return found.map(({ Check }) => Check).join(' ');
  }

  writeFileSync(at('wide.yaml'), 'a.test: {networks: [0.0.0.0/0]}');
  const ownCertificate = { tls: 'off', tlsCert: 'tls.pem', tlsKey: 'tls.pem' };
  for (const [flags, expected] of [
    [{}, ''],
    // The certificate and its key have no copies in the recovery folder.
    [ownCertificate, 'recovery recovery'],
    [{ seal: 'backup/seal' }, 'seal'],
    [{ seal: 'used/seal' }, 'settings seal seal-copy'],
    [{ recoveryFolder: '' }, 'seal-copy'],
    [{ recoveryFolder: 'stick' }, 'seal-copy recovery'],
    [{ recoveryFolder: 'backup' }, 'seal-copy recovery'],
    [{ recoveryFolder: 'used' }, 'seal-copy recovery'],
    [{ backup: '' }, 'backup drill'],
    [{ backup: 'disk/backup' }, 'settings backup drill'],
    [{ backup: '/dev/shm/no-repository' }, 'settings backup drill'],
    [{ tls: 'off' }, 'tls'],
    [{ adminListen: '' }, 'monitoring'],
    [{ adminListen: '0.0.0.0:9466' }, 'monitoring'],
    [{ trustedProxies: '10.0.0.7,10.0.0.0/8' }, 'proxies'],
    [{ devOpen: 'true' }, 'dev'],
    [{ facts: '[]' }, 'facts'],
    [{ hsmAllowList: '10.0.0.0/8,fc00::/7' }, ''],
    [{ hsmAllowList: '10.0.0.0/8,::/0' }, 'allow-lists'],
    // These IPv6 networks contain the mapped form of every IPv4 address.
    [{ hsmAllowList: '::ffff:0:0/96' }, 'allow-lists'],
    [{ hsmAllowList: '::/64' }, 'allow-lists'],
    [{ xksAllowList: 'wide.yaml' }, 'allow-lists'],
  ] as const)
    assert.equal(await problems(flags), expected, JSON.stringify(flags));
  assert.equal(
    await problems({}, (program) => (program === 'systemctl' ? 'MainPID=0' : 'no')),
    'service clock',
  );
  // Accepting the place of the seal's copy must not hide that the copy is useless.
  const accepting = (flags = {}) => problems(flags, undefined, ['seal-copy', 'recovery', 'drill']);
  assert.doesNotMatch(await accepting({ recoveryFolder: 'backup' }), /seal-copy/);
  assert.match(await accepting({ recoveryFolder: 'used' }), /seal-copy/);
  await recordDrill(data, { ...drill, passed: false });
  assert.equal(await accepting(), 'drill');
  await recordDrill(data, drill);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 400 * DAY_MS });
  assert.equal(await problems(), 'drill');
  assert.equal(await problems({ anotherNode: 'true' }), '');
  assert.equal(await problems(ownCertificate), 'settings recovery recovery drill tls');
});

test('the rules forbid legal orders unless the operator allows them', async () => {
  const { rules } = await planOf({
    custodians: ['ana', 'ben', 'cho'].map((name) => at(`${name}.pub`)).join(),
  });
  assert.deepEqual([rules?.actions.rules, rules?.actions.disclose], [{ custodian: 1 }, undefined]);
});

const KEY_HOST = '--as key-host --server 127.0.0.1 --listen 127.0.0.1:0';
const RESTORE = '--listen 127.0.0.1:0 --data new/data --seal new/seal/seal --restore';
for (const name of ['saved', 'sealless', 'open']) {
  mkdirSync(at(name));
  writeFileSync(at(`${name}/lockholm.yaml`), 'console-listen: "off"\n');
  if (name !== 'sealless') writeFileSync(at(`${name}/seal`), '');
}
chmodSync(at('open/lockholm.yaml'), 0o666);

for (const [flags, code, message] of [
  [`${KEY_HOST} --dry-run`, 0, /These are the settings of this key host/],
  ['--as key-host', 2, /IP address of the server/],
  ['--as tenant-hsm-host', 2, /--profile/],
  ['--server 127.0.0.1 --jurisdiction DE --provider nobody', 2, /add --as/],
  ['--key-file key', 2, /needs --machine/],
  [`${KEY_HOST} --jurisdiction DE`, 2, /--jurisdiction is for a server/],
  [`${KEY_HOST} --seal used/seal`, 2, /never overwritten/],
  [`${KEY_HOST} --seal new/data/seal`, 2, /a folder of their own/],
  [`${RESTORE} saved --jurisdiction DE`, 2, /takes only settings/],
  [`${RESTORE} used`, 2, /has no lockholm.yaml/],
  [`${RESTORE} sealless`, 2, /neither it nor/],
  [`${RESTORE} open`, 2, /another user can change/],
  [`${RESTORE} saved`, 2, /name no backup/],
  [`${RESTORE} saved --backup unmounted`, 2, /mount its disk/],
  [`${RESTORE} saved --backup used --data open`, 2, /is not empty/],
] as const)
  test(`init ${flags} writes nothing`, async () => {
    const before = readdirSync(cwd, { recursive: true });
    const run = await inThisProcess(registerInit, `init --folder new ${flags}`.split(' '), { cwd, env });
    assert.match(run.stdout + run.stderr, message);
    assert.deepEqual([run.code, readdirSync(cwd, { recursive: true })], [code, before]);
  });
