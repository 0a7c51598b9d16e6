import assert from 'node:assert/strict';
import { test } from 'node:test';
import { codeOnly, read, sourceFiles } from './source.ts';

interface Rule {
  readonly name: string;
  readonly pattern: RegExp;
  /** Path prefixes in src/ where it is allowed. */
  readonly allowed: readonly string[];
  /** Texts that the pattern must find, so that a rule cannot become ineffective. */
  readonly catches: readonly string[];
}

const rules: readonly Rule[] = [
  {
    name: 'keys are made, opened and used in engine/, hsm/ and devices only, data keys of objects in services/s3/envelope/, of volumes in their host, those of TLS in operator/tls/; key material is encrypted for its import',
    pattern:
      /\b(?:create(?:Cipher|Decipher)iv|createPrivateKey|generateKey(?:Pair)?(?:Sync)?|hkdf(?:Sync)?|private(?:Encrypt|Decrypt)|diffieHellman|subtle)\b/,
    allowed: [
      'core/gcm.ts',
      'core/algorithms/',
      'engine/',
      'hsm/',
      'pkcs11/',
      'hsm-host/broker/',
      'services/s3/envelope/',
      'volume-host/store/cipher.ts',
      'operator/tls/',
      'seal/supervisor/device-main.ts',
      'pkcs11/',
      'core/import-wrapping.ts',
    ],
    catches: ['createCipheriv(a)', 'createDecipheriv(a)', 'generateKeySync(x)', 'crypto.subtle'],
  },
  {
    name: 'secret keys are wrapped in engine/, hsm/ and the volume host, for backups in a bucket, for a writer of the journal, and for a day of signatures in platform/auth/sigv4/',
    pattern: /\bcreateSecretKey\b/,
    allowed: [
      'engine/',
      'hsm/',
      'platform/auth/sigv4/',
      'volume-host/store/cipher.ts',
      'backup/repository/cipher.ts',
      'platform/database/engine-authenticator.ts',
    ],
    catches: ['createSecretKey(bytes)'],
  },
  {
    name: 'keys are exported in engine/ and hsm/ only, public ones in one file of core/, those of TLS in operator/tls/',
    pattern: /\.export\(/,
    allowed: ['engine/', 'hsm/', 'core/algorithms/', 'core/public-key.ts', 'operator/tls/'],
    catches: ['key.export({ format })'],
  },
  {
    name: 'random bytes outside the engine are salts and ids, the token for reading the journal, what encrypts key material for its import, and what a server and the machine of its HSMs know each other by',
    pattern: /\b(?:randomBytes|randomFill(?:Sync)?|getRandomValues)\b/,
    allowed: [
      'engine/',
      'hsm/',
      'core/',
      'platform/audit/',
      'hsm-host/preshared-key.ts',
      'log/journal-token.ts',
    ],
    catches: ['randomBytes(32)', 'randomFillSync(b)'],
  },
  {
    name: 'Math.random is never used',
    pattern: /\bMath\s*\.\s*random\b/,
    allowed: [],
    catches: ['Math.random()'],
  },
  {
    name: 'temporary folders come from platform/files/temporary-folder.ts, which finds one under a read-only root',
    pattern: /\btmpdir\b/,
    allowed: [],
    catches: ['tmpdir()'],
  },
  {
    name: 'periodic work uses core/repeat.ts',
    pattern: /\bsetInterval\b/,
    allowed: ['core/repeat.ts'],
    catches: ['setInterval(work, 1000)', 'import { setInterval as every }'],
  },
  {
    name: 'only platform/processes/, server/, seal/supervisor/, the two hosts and cli/ start processes',
    pattern: /\b(?:spawn|spawnSync|execFile|execFileSync|execSync|fork)\(/,
    allowed: [
      'platform/processes/',
      'server/',
      'seal/supervisor/',
      'hsm-host/',
      'volume-host/host-process.ts',
      'cli/',
    ],
    catches: ['spawn(process.execPath)', 'fork(path)'],
  },
  {
    name: 'the console is written by cli/ and main.ts only; the rest logs',
    pattern: /\bconsole\s*\./,
    allowed: ['cli/', 'main.ts'],
    catches: ['console.log(x)', 'console.error(x)'],
  },
];

const breaches = (rule: Rule): readonly string[] =>
  sourceFiles()
    .filter((path) => !rule.allowed.some((prefix) => path.startsWith(`src/${prefix}`)))
    .flatMap((path) =>
      codeOnly(read(path))
        .split('\n')
        .filter((line) => rule.pattern.test(line))
        .map((line) => `${path}: ${line.trim()}`),
    );

for (const rule of rules) {
  test(rule.name, () => {
    assert.deepEqual(breaches(rule), []);
    for (const sample of rule.catches) assert.match(sample, rule.pattern);
  });
}

test('node:child_process, node:sqlite and node:worker_threads are imported where they belong', () => {
  const homes = new Map([
    [
      'node:child_process',
      [
        'platform/processes/',
        'server/',
        'seal/supervisor/',
        'hsm-host/',
        'volume-host/host-process.ts',
        'cli/',
      ],
    ],
    ['node:sqlite', ['platform/database/sqlite/']],
    [
      'node:worker_threads',
      ['platform/database/sqlite/', 'platform/audit/', 'services/s3/content/body-', 'custody/thread/'],
    ],
  ]);
  const problems = [...homes].flatMap(([module, folders]) =>
    sourceFiles()
      .filter((path) => !folders.some((folder) => path.startsWith(`src/${folder}`)))
      .filter((path) => read(path).includes(`'${module}'`))
      .map((path) => `${path} imports ${module}`),
  );
  assert.deepEqual(problems, []);
});

test('strings and comments are not code', () => {
  const kept = ['$', '{c.d}'].join('');
  const text = `const a = 'Math.random()'; // Math.random()\n/* Math.random() */ const b = \`Math.random() ${kept}\`;`;
  assert.doesNotMatch(codeOnly(text), /Math/);
  assert.match(codeOnly(text), /c\.d/);
});
