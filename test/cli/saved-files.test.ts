/**
 * Each kind of file that users write is saved in the ways that people save files. Every variant gives the
 * result of the clean file, or is refused.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Command } from 'commander';
import { readProfiles, settingsOf } from '../../src/aws-profiles/files.ts';
import { readCaBundle as readProfileCa } from '../../src/aws-profiles/resolve.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { createIdentity } from '../../src/base/crypto/age.ts';
import { distinguishedName, issueCertificate } from '../../src/base/crypto/certificates.ts';
import { certificateFiles } from '../../src/base/files/trust/material.ts';
import { certificatesIn } from '../../src/base/files/trust/validity.ts';
import { readText } from '../../src/cli/client/approval-files.ts';
import { parseMaterial } from '../../src/cli/client/key-material.ts';
import { readCaBundle } from '../../src/cli/client/new-access-key.ts';
import { replaceKey } from '../../src/cli/client/profile-file.ts';
import { readRules } from '../../src/cli/commands/custodians/index.ts';
import { addAccessOptions } from '../../src/cli/commands/key/access.ts';
import { registerDecide } from '../../src/cli/commands/policy/decide.ts';
import { readRecoveryKey } from '../../src/cli/hsm-client/recovery-key.ts';
import { DeclarationsFile } from '../../src/cli/installation/declarations-file.ts';
import { draftRestore } from '../../src/cli/restore/plan.ts';
import { readAnswers } from '../../src/cli/setup/answers.ts';
import { peopleIn } from '../../src/cli/setup/questions.ts';
import { parsePath } from '../../src/cli/terminal/path-argument.ts';
import { readSecret } from '../../src/cli/terminal/secret-input.ts';
import { formatSecrets } from '../../src/cli/terminal/secrets-file.ts';
import { readDevices } from '../../src/keys/hsm-host/devices.ts';
import { readInit } from '../../src/operator/init/file.ts';
import { loadProfile } from '../../src/platform/bucket/profile.ts';
import type { BucketSettings } from '../../src/platform/bucket/settings.ts';
import { connectToStore } from '../../src/platform/database/postgres/connect.ts';
import { HSM_DEVICE_PIN, HSM_PASSWORD } from '../../src/settings/hsm-variables.ts';
import { withIssuerKeys } from '../../src/settings/issuer-files.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { xksAllowList } from '../../src/settings/xks-allow-list.ts';
import { inThisProcess } from '../support/command-line.ts';
import { inUtf16, inWindows1252 } from '../support/saved-files.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-saved-files-'));
after(() => rmSync(folder, { recursive: true, force: true }));

function save(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

const settingsWith = (flags: Record<string, string>, env = {}) => loadSettings({ flags, env, cwd: folder });
const secretIn = (file: string, variable = HSM_PASSWORD) =>
  readSecret({ name: 'secret', option: '--file', file, variable, question: '', twice: false });

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const KEY = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
const CERTIFICATE = issueCertificate({
  spki: publicKey.export({ type: 'spki', format: 'der' }),
  subject: distinguishedName({ CN: 'a' }),
  issuer: distinguishedName({ CN: 'a' }),
  issuerKey: privateKey,
  from: new Date(),
  to: new Date(Date.now() + DAY_MS),
  extensions: [],
});
const SSH_KEY = Buffer.concat([
  Buffer.from('\0\0\0\vssh-ed25519\0\0\0 '),
  Buffer.from('d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a', 'hex'),
]);
const CREDENTIALS = '# Köln\n[default]\naws_access_key_id = AKIA1\naws_secret_access_key = secret\n';
const SETTINGS = 'data: Köln\nlog-level: debug\n';
const checkTls = (cert: string, key: string) => {
  const source = certificateFiles('tls', cert, key, 'servers');
  return source.check(source.read()).expires;
};

interface Kind {
  /** A clean file. It has a character outside ASCII if its format has a place for one. */
  readonly sample: string;
  /** A name or keyword in the sample, whose case a variant changes. */
  readonly word?: string;
  readonly isYaml?: true;
  /** The variants that are refused, besides those in UTF-16. */
  readonly refused: readonly string[];
  read(path: string): unknown;
}

const yaml = { isYaml: true, refused: ['Windows-1252', 'letter case'] } as const;
const kinds: Readonly<Record<string, Kind>> = {
  'configuration file': {
    ...yaml,
    sample: SETTINGS,
    word: 'data',
    read: (config) => settingsWith({ config }),
  },
  'answers of init': { ...yaml, sample: SETTINGS, word: 'data', read: (answers) => readAnswers({ answers }) },
  'init file': {
    ...yaml,
    sample: 'keys:\n  - aliases: [alias/orders]\n    description: Aufträge für Köln\n',
    word: 'keys',
    read: (path) => readInit(path).map(({ document }) => document),
  },
  'list of devices': {
    ...yaml,
    sample: 'safe:\n  module: /lib/a.so\n  token: Köln\n  account: 012345678901\n',
    word: 'module',
    read: readDevices,
  },
  'XKS allow list': {
    ...yaml,
    sample: '# Köln\nxks.example.com:\n  port: 8443\n',
    word: 'port',
    read: (path) => xksAllowList(path, folder),
  },
  'rules of custodians': {
    isYaml: true,
    refused: ['Windows-1252'],
    sample: '# Köln\nquorum: 2\n',
    read: readRules,
  },
  'key set of an issuer': {
    sample: `${JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'Köln' }] }, null, 2)}\n`,
    word: 'keys',
    refused: ['Windows-1252', 'letter case'],
    read(file) {
      const entry = { issuer: 'https://a.example', file, accounts: ['111122223333'] };
      const settings = settingsWith({}, { LOCKHOLM_WEB_IDENTITY_KEYS: JSON.stringify([entry]) });
      return JSON.parse(withIssuerKeys(settings).webIdentityKeys[0]?.content ?? '');
    },
  },
  'join file or request': {
    sample: '{\n  "name": "Köln"\n}\n',
    refused: ['Windows-1252'],
    read: async (path) => JSON.parse(await readText(path)),
  },
  'SSH public key': {
    sample: `ssh-ed25519 ${SSH_KEY.toString('base64')} jörg@example\n`,
    word: 'ssh-ed25519',
    refused: ['Windows-1252', 'letter case'],
    read: (path) => peopleIn(`ana=${path}`),
  },
  'TLS certificate': {
    sample: `Köln\n${CERTIFICATE}`,
    word: 'BEGIN',
    refused: ['letter case'],
    read: (path) => checkTls(path, save('key.pem', KEY)),
  },
  'TLS key': {
    sample: `Köln\n${KEY}`,
    word: 'BEGIN',
    refused: ['letter case'],
    read: (path) => checkTls(save('cert.pem', CERTIFICATE), path),
  },
  'CA bundle': {
    sample: `Köln\n${CERTIFICATE}`,
    word: 'BEGIN',
    refused: ['letter case'],
    read: (path) => certificatesIn(readCaBundle(path)).map(({ fingerprint }) => fingerprint),
  },
  'CA bundle of a profile': {
    sample: `Köln\n${CERTIFICATE}`,
    refused: [],
    read: (path) => certificatesIn(readProfileCa(path, 'default')).map(({ fingerprint }) => fingerprint),
  },
  'private key to import': {
    sample: KEY,
    word: 'BEGIN',
    refused: ['letter case'],
    read: (path) => parseMaterial(readFileSync(path), path, ''),
  },
  'AWS profiles': {
    sample: CREDENTIALS,
    word: 'aws_access_key_id',
    refused: [],
    read: async (path) => settingsOf(await readProfiles([join(folder, 'none'), path]), 'default'),
  },
  'credentials of a bucket': {
    sample: CREDENTIALS,
    word: 'aws_access_key_id',
    refused: [],
    read: (credentials) => loadProfile({ url: 's3://abc', credentials } as BucketSettings),
  },
  'age key': {
    sample: `${await createIdentity()}\n# Köln\n`,
    word: 'AGE-SECRET-KEY',
    refused: ['letter case'],
    read: readRecoveryKey,
  },
  'secrets of a key store': {
    sample: `${formatSecrets({ clusterId: 'a', password: 'a password', unlockCode: 'A', recoveryKey: undefined, trustAnchor: CERTIFICATE })}# Köln\n`,
    word: 'lockholm key store',
    refused: [],
    read: secretIn,
  },
};

const swapCase = (word: string): string =>
  word === word.toUpperCase() ? word.toLowerCase() : word.toUpperCase();

const variantsOf = ({ sample, word, isYaml }: Kind): Readonly<Record<string, string | Buffer>> => ({
  CRLF: sample.replaceAll('\n', '\r\n'),
  'no final line end': sample.trimEnd(),
  'byte order mark': `\ufeff${sample}`,
  'blank lines': `\n${sample}\n\n`,
  'trailing spaces': sample.replaceAll('\n', '  \n'),
  'Windows-1252': inWindows1252(sample),
  'UTF-16LE': inUtf16(sample),
  'UTF-16BE': inUtf16(sample).swap16(),
  ...(word && { 'letter case': sample.replace(word, swapCase) }),
  ...(isYaml && {
    'final separator': `${sample}---\n`,
    'CR after a comment': `# a\n${sample}`.replaceAll('\n', '\r'),
  }),
});

for (const [name, kind] of Object.entries(kinds))
  test(`${name}: each variant gives the same result, or is refused`, async () => {
    const read = async (content: string | Buffer) => kind.read(save('sample', content));
    const expected = await read(kind.sample);
    assert.notEqual(expected, undefined);
    for (const [variant, content] of Object.entries(variantsOf(kind))) {
      const isRefused = variant.startsWith('UTF-16') || kind.refused.includes(variant);
      const cause = variant === 'letter case' ? /./ : /sample.* UTF-8/;
      if (isRefused) await assert.rejects(read(content), cause, variant);
      else assert.deepEqual(await read(content), expected, variant);
    }
  });

test('policy decide names the line that is not UTF-8', async () => {
  const file = save('cases.jsonl', inWindows1252('\n"Köln"\n'));
  const { code, stderr } = await inThisProcess(registerDecide, ['decide', file], {});
  assert.equal(code, 2);
  assert.match(stderr, /cases.jsonl:2: the text is not UTF-8/);
});

test('a password of an HSM user is the first line, whatever follows it', async () => {
  for (const content of ['a secret ', '\ufeffa secret \r\n', inWindows1252('a secret \n# Köln\n')])
    assert.equal(await secretIn(save('password', content)), 'a secret ');
  await assert.rejects(secretIn(save('password', inUtf16('a secret\n'))), /not UTF-8/);
});

test('a password or PIN that another program checks keeps every character but the line end', async () => {
  const file = save('password', '\ufeffKöln \r\n');
  assert.equal(await secretIn(file, HSM_DEVICE_PIN), '\ufeffKöln ');
  const password = await connectToStore('postgres://a@127.0.0.1/b', file, async (address) =>
    address.password(),
  );
  assert.equal(password, '\ufeffKöln ');
});

test('a secret in a file is not given an invisible start or end without a notice', async (t) => {
  const notice = t.mock.method(console, 'error', () => undefined).mock;
  await secretIn(save('password', '\ufeffa secret\r\n\n'));
  assert.equal(notice.callCount(), 0);
  await secretIn(save('password', 'a secret \n'));
  await secretIn(save('pin', '\ufeff1234\n'), HSM_DEVICE_PIN);
  assert.deepEqual(
    notice.calls.map(({ arguments: [text] }) => /(\w+) begins or ends with/.exec(text)?.[1]),
    ['password', 'pin'],
  );
});

test('no command writes replacement characters into a file', async () => {
  const config = save('lockholm.yaml', inWindows1252(`log-level: debug\n# Köln\n`));
  await assert.rejects(DeclarationsFile.open(config), /lockholm.yaml:2: the text is not UTF-8/);
  assert.throws(() => settingsWith({ config }), /lockholm.yaml:2: the text is not UTF-8/);

  const credentials = save('credentials', inWindows1252(CREDENTIALS));
  const key = { accessKeyId: `AKIA${'B'.repeat(16)}`, secretAccessKey: 'b'.repeat(40) };
  await replaceKey([credentials], 'AKIA1', key);
  const replaced = CREDENTIALS.replace('AKIA1', key.accessKeyId).replace(
    '= secret',
    `= ${key.secretAccessKey}`,
  );
  assert.deepEqual(readFileSync(credentials), inWindows1252(replaced));
});

test('an edit of the configuration file keeps leading zeros, and the comments after a final separator', async () => {
  const file = await DeclarationsFile.open(save('lockholm.yaml', 'data: 007\n---\n# log-level: info\n'));
  file.set('log-level', 'debug');
  assert.match(file.validText(), /^data: "007"\n[\s\S]*# log-level: info/);
});

test('a configuration file that is far too large is refused, even if it has no end', () => {
  const config = save('large.yaml', '');
  truncateSync(config, 300e6);
  for (const path of [config, '/dev/zero'])
    assert.throws(() => settingsWith({ config: path }), /is too large: such a file has at most 4 MiB/);
});

test('a path that begins with ~ is refused, with the path that it meant', () => {
  const meant = { message: new RegExp(`Until now, this one meant ${folder}/~/lockholm-data$`) };
  const config = save('tilde.yaml', 'log-level: info\ndata: ~/lockholm-data\n');
  assert.throws(() => settingsWith({ config }), meant);
  assert.throws(() => settingsWith({ config }), /tilde.yaml:2: data/);
  assert.throws(() => settingsWith({ seal: '~/lockholm-data' }), meant);
  assert.throws(() => settingsWith({}, { LOCKHOLM_BACKUP: '~/lockholm-data' }), meant);
  assert.throws(() => parsePath('~ana/key'), /only a shell expands ~/);
  assert.equal(settingsWith({ data: './~/a' }).data, join(folder, '~/a'));
});

test('a command refuses ~ in every option and argument that names a path', async () => {
  const register = (program: Command) =>
    program
      .command('save')
      .argument('[files...]')
      .option('--to <folder>')
      .option('--note <text>')
      .action(() => undefined);
  for (const args of [
    ['save', '--to=~/a'],
    ['save', 'b', '~/a'],
  ]) {
    const { code, stderr } = await inThisProcess(register, args, { cwd: folder });
    assert.equal(code, 2);
    assert.match(stderr, new RegExp(`this one meant ${folder}/~/a`));
  }
  const accepted = ['save', './~/a', '--to', '', '--note', '~/a'];
  assert.equal((await inThisProcess(register, accepted, {})).code, 0);
});

test('--user takes every path that IAM allows', async () => {
  const register = (program: Command) => addAccessOptions(program.command('create')).action(() => undefined);
  const run = async (who: string) => (await inThisProcess(register, ['create', '--user', who], {})).code;
  for (const who of ['ana', 'user/team:x/ana', 'role/r&d(1)/ci', 'arn:aws:iam::111122223333:user/a!#/ana'])
    assert.equal(await run(who), 0, who);
  for (const who of ['', '*', 'role/*', 'user/a b/ana']) assert.equal(await run(who), 2, who);
});

test('a recovery folder restores although the server would now refuse its configuration file', () => {
  mkdirSync(join(folder, 'recovery'));
  save('recovery/seal', '');
  save('recovery/lockholm.yaml', inWindows1252('# Köln\ndata: ~/lockholm-data\n'));
  const codes = { codes: [], keyFile: undefined };
  const { settings } = draftRestore(
    join(folder, 'recovery'),
    { folder: join(folder, 'new') },
    codes,
    undefined,
  );
  assert.equal(settings.data, join(folder, 'new/~/lockholm-data'));
});
