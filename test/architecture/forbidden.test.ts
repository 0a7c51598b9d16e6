import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HARDENING_FLAGS } from '../../src/base/processes/hardening.ts';
import { codeOnly, read, sourceFiles, withoutComments } from './source.ts';

interface Rule {
  readonly name: string;
  readonly pattern: RegExp;
  /** Path prefixes in src/ to which the rule applies. By default, it applies everywhere. */
  readonly within?: readonly string[];
  /** Path prefixes in src/ where it is allowed. */
  readonly allowed: readonly string[];
  /** Texts that the pattern must find, so that a rule cannot become ineffective. */
  readonly catches: readonly string[];
}

const rules: readonly Rule[] = [
  {
    name: 'keys are made, opened and used in keys/engine/, keys/hsm/ and devices only, data keys of objects in s3/envelope/, of volumes in their host, those of TLS in operator/tls/; key material is encrypted for its import; the handshakes of untrusted TLS peers are read',
    pattern:
      /\b(?:create(?:Cipher|Decipher)iv|createPrivateKey|generateKey(?:Pair)?(?:Sync)?|hkdf(?:Sync)?|private(?:Encrypt|Decrypt)|diffieHellman|subtle)\b/,
    allowed: [
      'base/crypto/gcm.ts',
      'keys/algorithms/',
      'keys/engine/',
      'keys/seal/file/',
      'keys/hsm/',
      'keys/pkcs11/',
      'keys/hsm-host/broker/',
      's3/envelope/',
      'keys/volume-host/store/cipher.ts',
      'operator/tls/',
      'keys/seal/device-main.ts',
      'keys/pkcs11/',
      'base/crypto/import-wrapping.ts',
      'cli/client/private-key-file.ts',
    ],
    catches: ['createCipheriv(a)', 'createDecipheriv(a)', 'generateKeySync(x)', 'crypto.subtle'],
  },
  {
    name: 'private keys from outside are parsed by keys/algorithms/pkcs8.ts',
    pattern: /\bcreatePrivateKey\b|\bsubtle\.(?:importKey|unwrapKey)\b|\bparseKeyPair\b/,
    allowed: [
      'keys/algorithms/pkcs8.ts',
      // They parse keys that the server has generated, or has stored in authenticated form.
      'keys/engine/algorithms/key-pair.ts',
      'keys/engine/algorithms/data-key-pair.ts',
      'keys/engine/algorithms/import-key/generate.ts',
      'keys/engine/lanes/slow.ts',
      'keys/engine/log-key.ts',
      'keys/hsm/files/objects.ts',
      'keys/hsm/tls-identity.ts',
      'keys/hsm/unlock/wraps.ts',
      'operator/tls/local-authority.ts',
      // Its keys are constants.
      'keys/algorithms/digest-self-test.ts',
      // It builds keys from numbers whose sizes it has checked.
      'keys/hsm/objects/material.ts',
      // It parses the file of the user who runs a command.
      'cli/client/private-key-file.ts',
    ],
    catches: ['createPrivateKey(pem)', 'subtle.importKey(format, bytes)', 'parseKeyPair(der)'],
  },
  {
    name: 'public keys and certificates from outside are parsed by base/crypto/untrusted.ts',
    // An argument with one of these names is a KeyObject, whose public half is derived without parsing.
    pattern: /\bnew X509Certificate\b|\bcreatePublicKey\((?!(?:key|privateKey|ephemeral|cluster\.key)\))/,
    allowed: [
      'base/crypto/untrusted.ts',
      // They build keys from numbers or points whose sizes are fixed or checked.
      'base/crypto/ssh-signature.ts',
      'base/tlog/note.ts',
      'keys/hsm/objects/material.ts',
      'keys/hsm/unlock/wraps.ts',
      // It parses the HSM's own authenticated files.
      'keys/hsm/files/objects.ts',
      // They parse the settings and files of the operator, or of the user who runs a command.
      'base/crypto/public-key.ts',
      'base/files/trust/',
      'cli/doctor/checks/access.ts',
      'cli/setup/',
      'platform/service/issuer-route.ts',
      'kms/attestation/recipients.ts',
      'settings/',
      'server/api-process/sign-in/discovery.ts',
    ],
    catches: ['new X509Certificate(pem)', 'createPublicKey({ key: der })', 'createPublicKey(pem)'],
  },
  {
    name: 'secret keys are wrapped in keys/engine/, keys/hsm/ and the volume host, for backups, for a writer of the journal, for a TLS handshake, and for a day of signatures in platform/auth/sigv4/',
    pattern: /\bcreateSecretKey\b/,
    allowed: [
      'keys/engine/',
      'keys/seal/file/',
      'keys/hsm/',
      'platform/auth/sigv4/',
      'keys/pkcs11/xaes.ts',
      'keys/volume-host/store/cipher.ts',
      'backup/repository/cipher.ts',
      'platform/database/engine-authenticator.ts',
    ],
    catches: ['createSecretKey(bytes)'],
  },
  {
    name: 'keys are exported in keys/engine/ and keys/hsm/ only, public ones in one file of base/, those of TLS in operator/tls/, and a user’s own for its import',
    pattern: /\.export\(/,
    allowed: [
      'keys/engine/',
      'keys/seal/file/',
      'keys/hsm/',
      'keys/algorithms/',
      'base/crypto/public-key.ts',
      'cli/client/private-key-file.ts',
      'operator/tls/',
    ],
    catches: ['key.export({ format })'],
  },
  {
    name: "key pairs are the only keys from OpenSSL's generator, and only where docs/concepts/cryptographic-design.md says so",
    pattern:
      /\b(?:generateKeyPair(?:Sync)?\b(?!\(\{|:)|generateKeySync|generatePrime(?:Sync)?|createECDH|createDiffieHellman|subtle\.(?:generateKey|encapsulate))/,
    allowed: [
      'keys/engine/algorithms/ecc/generate.ts',
      'keys/engine/algorithms/ml-dsa/generate.ts',
      'keys/engine/algorithms/ml-kem/generate.ts',
      'keys/engine/algorithms/rsa/key-pair-pool.ts',
      'keys/hsm/objects/generate.ts',
      'keys/hsm/certificates.ts',
      'operator/tls/local-authority.ts',
    ],
    catches: ["generateKeyPairSync('x25519')", 'promisify(generateKeyPair)', "generateKeySync('aes')"],
  },
  {
    name: 'random values do not come from the Web Crypto API, or from the default source of a library',
    pattern: /\bgetRandomValues\b|crypto\s*\.\s*random|\bextraEntropy: true|\.(?:keygen|randomSecretKey)\(\)/,
    allowed: ['base/crypto/age.ts'],
    catches: ['crypto.getRandomValues(b)', 'crypto.randomUUID()', '{ extraEntropy: true }', 'p256.keygen()'],
  },
  {
    name: 'only the ids of requests and events are generated in advance',
    pattern: /\bnewUuid\b/,
    allowed: ['base/crypto/random-uuid.ts', 'platform/api/', 'platform/audit/event.ts'],
    catches: ['newUuid()'],
  },
  {
    name: 'every Node process gets the flags of base/processes/hardening.ts',
    pattern: /[([]process\.execPath,(?! (?:\.\.\.)?hardened\()|^\s*process\.execPath,$|\bfork\b/,
    // The first keeps its own flags when it replaces itself. The others only name Node's file.
    allowed: [
      'base/processes/launch.ts',
      'base/processes/ruleset.ts',
      'server/supervisor/api-process-sandbox.ts',
      'cli/setup/preflight.ts',
    ],
    catches: ['spawn(process.execPath, args)', 'return [process.execPath, main]', 'fork(program)'],
  },
  {
    name: 'times in flags and settings are parsed by parseIsoDate, because Date.parse guesses',
    pattern: /\bDate\s*\.\s*parse\b/,
    within: ['cli/', 'settings/'],
    // They parse times that a program has written.
    allowed: [
      'cli/client/sts-client.ts',
      'cli/commands/audit/cursor.ts',
      'cli/commands/audit/filter.ts',
      'cli/commands/status/',
      'cli/doctor/',
      'cli/off-site-backup/pull-service.ts',
      'cli/setup/recovery-folder.ts',
    ],
    catches: ['Date.parse(text)'],
  },
  {
    name: 'Math.random is never used',
    pattern: /\bMath\s*\.\s*random\b/,
    allowed: [],
    catches: ['Math.random()'],
  },
  {
    name: 'temporary folders come from base/files/temporary-folder.ts, which finds one under a read-only root',
    pattern: /\btmpdir\b/,
    allowed: [],
    catches: ['tmpdir()'],
  },
  {
    name: 'periodic work uses base/scheduling/repeat.ts',
    pattern: /\bsetInterval\b/,
    allowed: ['base/scheduling/repeat.ts'],
    catches: ['setInterval(work, 1000)', 'import { setInterval as every }'],
  },
  {
    name: 'only base/processes/, server/, keys/seal/, the two hosts and cli/ start processes',
    pattern: /\b(?:spawn|spawnSync|execFile|execFileSync|execSync|fork)\(/,
    allowed: [
      'base/processes/',
      'server/supervisor/',
      'server/drill/',
      'keys/seal/',
      'keys/hsm-host/',
      'keys/volume-host/host-process.ts',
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
  {
    name: 'decisions read codes and types, and the text of a message only where it comes from other software or from the HSM protocol',
    pattern:
      /(?:[mM]essage|messageOf\(\w+\))\??\.(?:includes|startsWith|endsWith|match|indexOf)\(|\.(?:test|exec)\([\w.]*[mM]essage(?:Of)?\b|\bmessage [!=]== [A-Z]/,
    allowed: [
      'keys/hsm/protocol/error-details.ts',
      // Errors of AWS, of its SDK, and of other S3 stores.
      'custody-aws/collect/',
      'migration/copier/objects/errors.ts',
      'migration/source.ts',
      'aws-clients/error-name.ts',
      // Errors of the PostgreSQL driver.
      'platform/database/postgres/failures.ts',
      // It removes a caller's ARN from a message, whatever the message says.
      'platform/audit/event.ts',
      // It searches the audit log for a message that a user has given.
      'platform/audit/decision-explanation.ts',
    ],
    catches: [
      'error.message.includes(x)',
      'StateMessage?.startsWith(x)',
      'SKEW.test(error.message)',
      'message === LOCKED',
    ],
  },
];

const sources = sourceFiles().map((path) => ({ path, lines: codeOnly(read(path)).split('\n') }));

const breaches = (rule: Rule): readonly string[] =>
  sources
    .filter(({ path }) => (rule.within ?? ['']).some((prefix) => path.startsWith(`src/${prefix}`)))
    .filter(({ path }) => !rule.allowed.some((prefix) => path.startsWith(`src/${prefix}`)))
    .flatMap(({ path, lines }) =>
      lines.filter((line) => rule.pattern.test(line)).map((line) => `${path}: ${line.trim()}`),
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
        'base/processes/',
        'aws-profiles/session.ts',
        'server/supervisor/',
        'server/drill/',
        'keys/seal/',
        'keys/hsm-host/',
        'keys/volume-host/host-process.ts',
        'cli/',
      ],
    ],
    [
      'node:sqlite',
      ['base/files/exclusive-file.ts', 'platform/database/sqlite/', 'server/key-host/use-record.ts'],
    ],
    [
      'node:worker_threads',
      ['platform/database/sqlite/', 'platform/audit/', 's3/content/body-', 'custody-report/thread/'],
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

const importsYamlParser = (text: string): boolean =>
  [...withoutComments(text).matchAll(/(import [^;]*? from |import\()'yaml'/g)].some(
    ([, clause = '']) =>
      !/^import (?:type )?\{/.test(clause) || /\b(?:parse\w*|Parser|Composer)\b/.test(clause),
  );

test('YAML is parsed by base/text/yaml.ts, which keeps the leading zeros of an account', () => {
  assert.deepEqual(
    sourceFiles().filter((path) => importsYamlParser(read(path))),
    ['src/base/text/yaml.ts'],
  );
  for (const bypass of [
    "import { parse as load } from 'yaml';",
    "import YAML from 'yaml';",
    "await import('yaml');",
  ])
    assert.ok(importsYamlParser(bypass), bypass);
});

/** Returns what a module can use of OpenSSL's generator through its imports of `node:crypto`. */
const generatorImportsOf = (text: string): readonly string[] =>
  [
    ...withoutComments(text).matchAll(
      /(import [^;]*? from |(?:import|require|getBuiltinModule)\()'(?:node:)?crypto'/g,
    ),
  ].flatMap(([, clause = '']) =>
    /^import (?:type )?\{/.test(clause)
      ? (clause.match(/\b(?:random\w*|getRandomValues|generateKey|encapsulate)\b/g) ?? [])
      : 'the whole module',
  );

test('random values come from the kernel through base/crypto/random.ts, unless they may repeat', () => {
  const found = sourceFiles().flatMap((path) =>
    generatorImportsOf(read(path)).map((name) => `${path}: ${name}`),
  );
  assert.deepEqual(found, [
    // The ids of requests and events.
    'src/base/crypto/random-uuid.ts: randomFillSync',
    // Client commands on Windows.
    'src/base/crypto/random.ts: randomFillSync',
    // Filler that tests for free disk space.
    'src/keys/hsm/files/file.ts: randomBytes',
    // The salts of audit events.
    'src/platform/audit/event-buffers.ts: randomFillSync',
    // The delay before a retry.
    'src/platform/database/conflict.ts: randomInt',
  ]);
  for (const bypass of [
    "import { hash, randomBytes as bytes } from 'node:crypto';",
    "import {\n  generateKey,\n} from 'crypto';",
    "import crypto from 'node:crypto';",
    "import * as all from 'node:crypto';",
    "await import('node:crypto');",
  ])
    assert.equal(generatorImportsOf(bypass).length, 1, bypass);
});

test('bin/lockholm starts the program with the hardening flags', () => {
  assert.ok(read('bin/lockholm').includes(`exec "$node" ${HARDENING_FLAGS.join(' ')} "$main"`));
});

test('strings and comments are not code', () => {
  const kept = ['$', '{c.d}'].join('');
  const text = `const a = 'Math.random()'; // Math.random()\n/* Math.random() */ const b = \`Math.random() ${kept}\`;`;
  assert.doesNotMatch(codeOnly(text), /Math/);
  assert.match(codeOnly(text), /c\.d/);
});
