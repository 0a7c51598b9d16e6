/** `lockholm custody declare`: questions, options, and what it leaves alone. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { declare } from '../../src/cli/commands/custody/declare.ts';
import { DeclarationsFile } from '../../src/cli/installation/declarations-file.ts';
import { EXAMPLES } from '../../src/cli/program/examples.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { typing } from '../support/typing.ts';

const folder = await temporaryFolder();
after(() => folder.remove());

// The default data folder may be that of a server which is running in this clone.
const none = { data: join(folder.path, 'data'), machine: 'box', by: 'Ann', json: true } as const;
/** The facts as the server would read them, without who declared them. */
const factsIn = (config: string) =>
  loadSettings({ flags: { config }, env: {}, cwd: folder.path }).facts.map(({ fact, about }) => [
    fact,
    ...Object.values(about),
  ]);

test('asks whose server it is, for the jurisdiction, the hosting company and the administrators', async () => {
  const config = join(folder.path, 'asked.yaml');
  await declare({ ...none, config }, {}, typing(['yes', 'EU, Switzerland', 'Acme', 'USA', 'Bob, Cem']));
  const facts = factsIn(config);
  for (const wanted of [
    ['party', 'Acme', 'host-provider', 'Acme'],
    ['provider', 'Acme', 'box'],
    ['root', 'Bob', 'box'],
    ['root', 'Cem', 'box'],
    ['jurisdiction', 'Acme', 'US'],
    ['jurisdiction', 'operator', 'EU'],
    ['jurisdiction', 'operator', 'CH'],
    ['selfhosted', '000000000000'],
  ])
    assert.ok(
      facts.some((fact) => fact.join() === wanted.join()),
      `${wanted}: ${JSON.stringify(facts)}`,
    );
  assert.ok(
    !facts.some(([fact, party]) => fact === 'jurisdiction' && party === 'owner'),
    'Enter declares nothing',
  );
  // Asked again, Enter keeps everything.
  await declare({ ...none, config }, {}, typing([]));
  assert.deepEqual(factsIn(config), facts);
});

test('repeats a question after an invalid answer, and keeps the other answers', async () => {
  const config = join(folder.path, 'repeated.yaml');
  const typed = ['yse', 'yes', 'Germny', 'DE', 'Acme', 'Atlantis', 'US', 'tenant', 'Bob'];
  await declare({ ...none, config }, {}, typing(typed));
  const facts = factsIn(config).map((fact) => fact.join(' '));
  for (const fact of [
    'selfhosted 000000000000',
    'jurisdiction operator DE',
    'jurisdiction Acme US',
    'root Bob box',
  ])
    assert.ok(facts.includes(fact), fact);
});

test('a quoted name is one item of a list', async () => {
  const config = join(folder.path, 'quoted.yaml');
  const name = '"CN=Doe, Jane"';
  await declare(
    { ...none, config, root: name, releases: name, offSiteBackup: name, holder: [`seal=${name}`] },
    {},
  );
  assert.deepEqual(new Set(factsIn(config).map(([, party]) => party)), new Set(['CN=Doe, Jane']));
});

test('replaces the earlier answer to the same question, and nothing else', async () => {
  const config = join(folder.path, 'kept.yaml');
  const by = 'declared-by: Eve, declared-at: 2026-11-24';
  const kept = [
    '# by the auditor',
    `  - {fact: jurisdiction, party: staff, jurisdiction: CH, ${by}}`,
    `  - {fact: provider, party: Old, host: other, ${by}}`,
    'log-level: debug # for now',
  ];
  const before = `${kept[0]}\nfacts:\n${kept[1]}\n${kept[2]}\n  - {fact: provider, party: Old, host: box, ${by}}\n${kept[3]}\n`;
  await writeFile(config, before, { mode: 0o640 });
  await declare({ ...none, config, provider: 'New', jurisdiction: ['operator=EU'] }, {}, typing([]));
  const plain = (text: string) => text.replaceAll(/(?<=\{) | (?=\})/g, '');
  const text = plain(await readFile(config, 'utf8'));
  for (const line of kept) assert.ok(text.includes(line), `${line}\n${text}`);
  const facts = factsIn(config);
  assert.deepEqual(
    facts.filter(([fact]) => fact === 'provider'),
    [
      ['provider', 'Old', 'other'],
      ['provider', 'New', 'box'],
    ],
  );
  assert.deepEqual(
    facts.filter(([fact, party]) => fact === 'jurisdiction' && party === 'staff'),
    [['jurisdiction', 'staff', 'CH']],
  );
});

test('a misspelled party, jurisdiction or account is refused with a suggestion, and nothing is written', async () => {
  const config = join(folder.path, 'misspelled.yaml');
  for (const [options, message] of [
    [{ jurisdiction: ['operater=DE'] }, /did you mean "operator"/],
    [{ jurisdiction: ['operator=Germny'] }, /did you mean "Germany"/],
    [{ jurisdiction: ['operator=UN'] }, /not a country/],
    [{ provider: 'Acme', jurisdiction: ['Acne=US'] }, /did you mean "Acme"/],
    [{ provider: 'nobody', providerJurisdiction: 'US' }, /needs --provider with a name/],
    [{ role: ['Ann=boss'] }, /A role is one of/],
    [{ selfHosted: 'shop' }, /^Answer yes or no.*no account "shop"/],
  ] as const)
    await assert.rejects(declare({ ...none, config, ...options }, {}), { exitCode: 2, message });
  await assert.rejects(readFile(config), { code: 'ENOENT' });
});

test('without a terminal it names an alternative and changes nothing', async () => {
  const config = join(folder.path, 'not-there.yaml');
  const input = Object.assign(new PassThrough(), { isTTY: false });
  await assert.rejects(declare({ ...none, config }, {}, { input, output: new PassThrough() }), {
    exitCode: 2,
    message: /give the answers as options/,
  });
  await assert.rejects(readFile(config), { code: 'ENOENT' });
  await assert.rejects(declare({ ...none, config, jurisdiction: ['Acme'] }, {}), /not a country/);
  await assert.rejects(
    declare({ ...none, config, provider: 'A' }, { LOCKHOLM_FACTS: '[]' }),
    /LOCKHOLM_FACTS/,
  );
});

test('your own machine stays yours under new administrators, and its former hosting company is removed', async () => {
  const config = join(folder.path, 'own.yaml');
  await declare({ ...none, config, provider: 'Acme', providerJurisdiction: 'US' }, {});
  await declare({ ...none, config, provider: 'nobody' }, {});
  await declare({ ...none, config, root: 'Bob' }, {});
  assert.deepEqual(factsIn(config), [
    ['party', 'Bob', 'root', 'operator'],
    ['root', 'Bob', 'box'],
    ['provider', 'Bob', 'box'],
  ]);
});

test('pressing Enter at every question declares nothing, and creates no file', async () => {
  const config = join(folder.path, 'enter.yaml');
  await declare({ ...none, config }, {}, typing([]));
  await assert.rejects(readFile(config), { code: 'ENOENT' });
});

test('an answer that only removes facts leaves a new file empty', async () => {
  const config = join(folder.path, 'removed.yaml');
  await declare({ ...none, config, tlsProxy: 'no' }, {});
  assert.equal(await readFile(config, 'utf8'), '');
});

test('a file that contains only null has no settings, and keeps its comments when it gets some', async () => {
  const config = join(folder.path, 'null.yaml');
  for (const text of ['null\n', '# mine\n\nnull\n', '# mine\nnull\n', '---\n']) {
    await writeFile(config, text);
    assert.deepEqual(factsIn(config), []);
    await declare({ ...none, config, selfHosted: 'no' }, {});
    assert.deepEqual(factsIn(config), [['hosted']]);
    assert.equal((await readFile(config, 'utf8')).includes('# mine'), text.includes('# mine'));
  }
});

test('an answer that the server would refuse is not written, and its question is repeated', async () => {
  const config = join(folder.path, 'refused.yaml');
  const long = 'x'.repeat(501);
  for (const options of [{ provider: long }, { provider: 'Acme', by: '' }])
    await assert.rejects(declare({ ...none, config, ...options }, {}), { exitCode: 2 });
  await assert.rejects(readFile(config), { code: 'ENOENT' });
  await declare({ ...none, config }, {}, typing(['', '', long, 'nobody']));
  assert.deepEqual(factsIn(config), [['provider', 'root', 'box']]);
});

test('no change is written that the server would refuse, even to a file that flags must complete', async () => {
  const config = join(folder.path, 'changed.yaml');
  const change = async (text: string, key: string, value: string) => {
    await writeFile(config, text);
    const file = await DeclarationsFile.open(config);
    file.set(key, value);
    await file.write();
  };
  const incomplete = 'tls-cert: cert.pem\n';
  for (const [text, key, value] of [
    ['', 'log-levle', 'debug'],
    ['', 'log-level', 'loud'],
    ['', 'tls-cert', 'cert.pem'],
    [incomplete, 'log-level', 'loud'],
  ] as const) {
    await assert.rejects(change(text, key, value), { exitCode: 2, message: /was not changed/ });
    assert.equal(await readFile(config, 'utf8'), text);
  }
  await change(incomplete, 'log-level', 'debug');
});

test('the first description of the server makes the first account your own, as with init', async () => {
  const config = join(folder.path, 'default.yaml');
  const ownership = async (text: string, options: object, typed: readonly string[] = []) => {
    await writeFile(config, text);
    await declare({ ...none, config, machine: hostname(), ...options }, {}, typing(typed));
    return factsIn(config).flatMap(([fact]) => (fact === 'selfhosted' || fact === 'hosted' ? fact : []));
  };
  const declared = (fact: string) => `facts: [{${fact}, declared-by: Eve, declared-at: 2026-11-24}]`;
  for (const options of [{ jurisdiction: ['DE'] }, { provider: 'nobody' }, { root: 'Bob' }])
    assert.deepEqual(await ownership('', options), ['selfhosted']);
  assert.deepEqual(await ownership('', {}, ['', 'DE']), ['selfhosted']);
  assert.deepEqual(await ownership('', { provider: 'Acme', selfHosted: 'no' }), ['hosted']);
  assert.deepEqual(await ownership(declared('fact: hosted'), { provider: 'Acme' }), ['hosted']);
  assert.deepEqual(await ownership('', { provider: 'Acme', machine: 'vault' }), []);
  assert.deepEqual(await ownership('', { jurisdiction: ['US', 'owner=DE'] }), []);
  assert.deepEqual(await ownership('', { tlsProxy: 'yes' }), []);
  const described = declared('fact: jurisdiction, party: operator, jurisdiction: DE');
  assert.deepEqual(await ownership(described, { provider: 'Acme' }), []);
  assert.deepEqual(await ownership(described, { provider: 'Acme', json: false }, ['yes']), ['selfhosted']);
  // An earlier answer overrides the default, so each example in the help must give its own.
  assert.deepEqual(await ownership(declared('fact: hosted'), { selfHosted: 'yes' }), ['selfhosted']);
  assert.doesNotMatch(EXAMPLES, /^custody declare (?!--self-hosted)/m);
});
