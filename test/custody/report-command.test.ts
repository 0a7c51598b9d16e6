/** `lockholm custody` as its users run it: table, JSON by its schema, page, checks, paths. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateAliasCommand,
  CreateKeyCommand,
  EncryptCommand,
  GenerateDataKeyCommand,
} from '@aws-sdk/client-kms';
import { reportText } from '../../src/cli/custody/text.ts';
import { schemaProblems } from '../../src/core/schema.ts';
import { factsSchema, parseFacts } from '../../src/custody/facts-file.ts';
import { reportPage } from '../../src/custody/html/page.ts';
import { judge } from '../../src/custody/judge.ts';
import { packReport, unpackReport } from '../../src/custody/report/packed.ts';
import { reportSchema } from '../../src/custody/report/schema.ts';
import { type RunningServer, startRunning } from './running.ts';

let server: RunningServer;
let arn: string;
before(async () => {
  const by = { 'declared-by': '<b>A</b>', 'declared-at': '2026-11-24' };
  server = await startRunning([
    { fact: 'party', party: '<script>"&\u202e', kind: 'root', owner: 'operator', ...by },
    { fact: 'law', party: 'staff', law: 'EU', ...by },
    { fact: 'confined', party: 'staff', ...by },
    { fact: 'party', party: 'release', kind: 'build', owner: 'release', ...by },
    { fact: 'chooses', party: 'release', process: 'engine', mode: 'auto', ...by },
  ]);
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({}));
  arn = KeyMetadata?.Arn ?? '';
  await server.kms.send(new CreateAliasCommand({ AliasName: 'alias/payroll', TargetKeyId: arn }));
  await server.kms.send(new EncryptCommand({ KeyId: arn, Plaintext: Buffer.from('x') }));
  await server.kms.send(new GenerateDataKeyCommand({ KeyId: arn, KeySpec: 'AES_256' }));
});
after(() => server.stop());

test('JSON reports match their schema, and their facts reproduce the verdicts', async () => {
  for (const report of [await server.report('alias/payroll'), await server.report()]) {
    assert.deepEqual(schemaProblems(reportSchema(), packReport(report)), []);
    const [subject] = report.subjects;
    assert.deepEqual([subject?.name, subject?.aliases, subject?.state], [arn, ['alias/payroll'], 'Enabled']);
    const file = { at: report.validAt.time, facts: subject?.facts };
    assert.deepEqual(schemaProblems(factsSchema(), file), []);
    assert.ok(judge(parseFacts(JSON.stringify(file)), { key: arn }));
    assert.equal(report.validAt.logHead.length, 64);
    const principal = 'arn:aws:iam::000000000000:root';
    const received = [{ principal, dataKeys: 1, plaintexts: 0 }];
    assert.deepEqual(subject?.handedOut, { ciphertexts: 2, received });
    assert.ok(subject?.facts.some((fact) => fact.fact === 'handed' && fact.n === 1));
    const [first] = subject?.rows ?? [];
    assert.equal(first?.cells.M.text, 'alone', 'the weakest first');
  }
  assert.deepEqual(schemaProblems(reportSchema(), { ...packReport(await server.report()), more: 1 }), [
    { path: ['more'], message: 'more is not a known member' },
  ]);
});

test('the published schemas match the code', () => {
  for (const [name, schema] of [
    ['custody-report', reportSchema()],
    ['custody-facts', factsSchema()],
  ] as const) {
    const path = join(import.meta.dirname, '..', '..', 'schemas', `${name}.json`);
    assert.deepEqual(
      JSON.parse(readFileSync(path, 'utf8')),
      JSON.parse(JSON.stringify(schema)),
      'npm run generate',
    );
  }
});

const ofOneScreen = { least: 24, most: 40 };

test('the text report of one subject fits one screen of 80 columns', async () => {
  const { stdout, code } = await server.custody('report', 'alias/payroll');
  assert.equal(code, 0);
  const text = reportText(await server.report('alias/payroll'), 80);
  const lines = text.split('\n');
  assert.ok(lines.length >= ofOneScreen.least && lines.length <= ofOneScreen.most, text);
  assert.ok(lines.every((line) => line.length <= 80));
  for (const shown of [stdout, text])
    for (const wanted of [
      /^alias\/payroll: customer managed key, enabled$/m,
      /^ {2}Whoever runs this server can read it, and any copy of it\. Nobody would notice\.$/m,
      /^ {2}WHO +CAN READ IT +WHO WOULD NOTICE$/m,
      /^ {2}whoever runs this server +yes, has the key +nobody$/m,
      /^ {2}an authority under EU law /m,
      /^Nobody declared .*^To declare it: lockholm custody declare$/ms,
    ])
      assert.match(shown, wanted);
  // The letters of the JSON are in no text for people.
  assert.doesNotMatch(stdout, /\b[OKHXT]\.|\balone\b|operator-as-one/);
});

test('on request the report shows the details behind its verdicts', async () => {
  const { stdout, code } = await server.custody('report', 'alias/payroll', '--details');
  assert.equal(code, 0);
  for (const wanted of [
    /^ {2}operator-as-one +yes +yes +yes$/m,
    /^ {2}could have taken a copy: .* since 20/m,
    /^ {2}release +from the next restart on /m,
    /^ {2}authority:EU /m,
    /two HSMs for a year/,
    /arn:aws:iam::000000000000:root: 1 data keys in clear, 0 plaintexts/,
    /law\(staff, EU\), by <b>A<\/b>, 2026-11-24/,
    /^To get a more exact answer, declare$/m,
    /who rents the machine out: .*\. Assumed: .*\.\s+- \{fact: provider, party: NAME, host: /,
    /Valid at 20.* journal: \d+ entries, head/,
  ])
    assert.match(stdout, wanted);
  assert.ok(stdout.split('\n').every((line) => line.length <= 120));
});

test('the HTML page is complete, escapes every name, and loads no external resources', async () => {
  const path = join(server.folder, 'page.html');
  const { code, stderr } = await server.custody('report', '--html', path);
  assert.equal(code, 0, stderr);
  const page = await readFile(path, 'utf8');
  assert.equal((await stat(path)).mode & 0o777, 0o600);
  assert.doesNotMatch(page, /<script|<b>A|\u202e/);
  assert.match(page, /&lt;script&gt;&quot;&amp;\\u202e/);
  assert.doesNotMatch(page, /(?:src|href)=(?!"#)|url\(|@import/i);
  assert.match(page, /Content-Security-Policy" content="default-src 'none'/);
  assertBalanced(page);
  for (const wanted of [
    '<details><summary>',
    '@page { size: A4',
    'prefers-color-scheme: dark',
    'Common claims',
    'no legal advice',
  ])
    assert.ok(page.includes(wanted), wanted);
});

test('the HTML page summarises the main verdicts of several subjects', async () => {
  const { stdout } = await server.custody('report', '--json');
  const report = unpackReport(JSON.parse(stdout));
  const one = reportPage(report);
  assert.doesNotMatch(one, /At a glance/);
  const page = reportPage({ ...report, subjects: [...report.subjects, ...report.subjects] });
  assertBalanced(page);
  assert.match(page, /At a glance/);
  assert.match(page, /href="#subject-1"/);
  assert.match(page, /class="verdict open" data-label="whoever runs this server">yes</);
});

/** Each element that is opened is closed, in order. */
function assertBalanced(page: string): void {
  const open: string[] = [];
  const alone = new Set(['meta', 'br', '!doctype']);
  for (const [, slash, name = '', rest = ''] of page.matchAll(/<(\/?)([!a-z0-9]+)([^>]*)>/gi)) {
    if (alone.has(name) || rest.endsWith('/')) continue;
    if (slash === '') open.push(name);
    else assert.equal(open.pop(), name);
  }
  assert.deepEqual(open, []);
}

test('a matching failure condition has its own exit code, and unknown terms are refused', async () => {
  const codes: (readonly [number, readonly string[], RegExp])[] = [
    [3, ['operator-as-one material alone'], /operator-as-one material alone: arn:.*: operator-as-one: alone/],
    [0, ['staff material alone'], /^$/],
    [3, ['staff material alone', 'staff material needs-O'], /staff material needs-O: .*: staff: O or H\./],
    [0, ['staff material needs-K+T'], /^$/],
    // From the next start.
    [3, ['release use alone'], /release use alone/],
    [2, ['somebody material alone'], /no actor somebody/],
    [2, ['backup-provider material alone'], /nobody of kind backup-provider is declared/],
    [2, ['staff matter alone'], /QUESTION must be one of material, use, plaintext/],
    [2, ['staff material lonely'], /ANSWER must be one of/],
    [2, ['staff material'], /three words/],
    [2, ['staff material constructor'], /ANSWER must be one of/],
  ];
  for (const [expected, conditions, said] of codes) {
    const flags = conditions.flatMap((condition) => ['--fail-if', condition]);
    const { code, stderr } = await server.custody('report', arn, ...flags);
    assert.equal(code, expected, `${conditions}: ${stderr}`);
    assert.match(stderr, said);
  }
});

test('a cell is explained by rules and facts, each with its basis', async () => {
  const explain = (...args: readonly string[]) => server.custody('explain', 'alias/payroll', ...args);
  const { stdout, code } = await explain('--actor', 'service-account', '--question', 'material');
  assert.equal(code, 0);
  assert.match(stdout, /^arn:.*: service-account, material: yes, has the key$/m);
  assert.match(stdout, /1\. They can read the memory of the key engine\. \[rule 4\]/);
  assert.match(stdout, /user account can act as the user .*\. \(enforced by the operating system on/);
  const json = JSON.parse((await explain('--actor', 'release', '--question', 'U', '--json')).stdout);
  assert.match(JSON.stringify(json.FromNextStart[0].Steps), /"Rule":18/);
  assert.match(
    (await explain('--actor', 'nobody', '--question', 'U')).stderr,
    /nobody here is called "nobody"/,
  );
  assert.equal((await explain('--actor', 'staff', '--question', 'X')).code, 2);
});

test('every format states and applies the assumption that the machine is off', async () => {
  const page = join(server.folder, 'off.html');
  const { stdout, code } = await server.custody('report', arn, '--stopped', '--html', page);
  assert.equal(code, 0);
  assert.match(stdout, /^As if the server and the HSMs on .* were stopped/);
  assert.match(stdout, /^ {2}a thief of the stopped machine +yes/m);
  assert.match(
    await readFile(page, 'utf8'),
    /<h1>Who can read alias\/payroll once it is stopped\?<\/h1>.*As if the server/s,
  );

  const [now, off] = [await server.report(arn), await server.report(arn, '--stopped')];
  assert.deepEqual([now.stopped, off.stopped], [false, true]);
  assert.deepEqual(schemaProblems(reportSchema(), packReport(off)), []);
  const plaintext = ['--fail-if', 'service-account plaintext alone'];
  assert.equal((await server.custody('report', arn, ...plaintext)).code, 3);
  assert.equal((await server.custody('report', arn, '--stopped', ...plaintext)).code, 0);

  const asked = ['explain', arn, '--actor', 'service-account', '--question', 'M', '--stopped'];
  const why = (await server.custody(...asked)).stdout;
  assert.match(why, /, once it is stopped: service-account, M: yes, has the key$/m);
  assert.match(why, /\[rule 10\]/);
  assert.doesNotMatch(why, /\[rule 8\]/, 'no memory');
  assert.equal(JSON.parse((await server.custody(...asked, '--json')).stdout).Stopped, true);
});

const ask = async (who: string, what = 'payroll', ...options: readonly string[]) => {
  const { code, stdout, stderr } = await server.custody('ask', who, what, ...options);
  return { code, stderr, lines: stdout.trim().split('\n') };
};

test('a question is answered in four sentences: whether, why, who would notice, what would stop it', async () => {
  for (const [who, called] of [
    ['hosting company', 'the hosting company'],
    ['a thief of the disk', 'a thief of the disk'],
    ['Operator', 'whoever runs this server'],
    ['release', 'release'],
    ['an authority under EU law', 'an authority under EU law'],
  ] as const) {
    const { code, lines: all } = await ask(who);
    const lines = all.filter((line) => !/^ {2}\d+\. /.test(line));
    assert.equal(lines.length, 4, lines.join('\n'));
    assert.match(lines[0] ?? '', new RegExp(`^(Yes, ${called} can read alias/payroll|Not alone: |No, )`));
    assert.ok(lines.every((line) => line.endsWith('.') && line.length < 180));
    assert.equal(code, lines[0]?.startsWith('Yes') ? 3 : 0);
  }
  const { code, lines } = await ask('our hosting company', arn);
  assert.equal(code, 3);
  assert.deepEqual(lines.slice(0, 3), [
    'Yes, the hosting company can read alias/payroll.',
    `It provides the machine ${hostname()}, and the key is in its memory.`,
    'Nobody would notice.',
  ]);
  assert.match(lines[3] ?? '', /^To stop it, rent a machine whose memory its provider cannot read/);
});

test('an unknown answer is never reported as no', async () => {
  // Nobody is declared to be under this law, which may be a misspelled one.
  const { code, lines } = await ask('EUU authority');
  assert.ok(code === 4 || code === 3, lines.join('\n'));
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({ Origin: 'EXTERNAL' }));
  assert.equal((await ask('staff', KeyMetadata?.KeyId)).code, 1, 'there is no material yet');
});

test('the answer is available as JSON, including for a machine assumed to be off', async () => {
  const { lines } = await ask('thief of the disk', 'payroll', '--json', '--stopped');
  const { Subject, Actor, Stopped, Ability, Answer } = JSON.parse(lines.join('\n'));
  assert.deepEqual([Subject, Actor, Stopped, Ability], [arn, 'thief-of-disk', true, 'yes']);
  assert.match(Answer, /^Yes, /);
});

test('an unknown actor or subject is refused with the valid choices', async () => {
  for (const [who, what, said] of [
    ['hostng company', 'payroll', /called "hostng company"\. Did you mean "hosting company"\?/],
    ['Zoe', 'payroll', /called "Zoe"\. Ask about .*the operator’s staff.* such as "US authority"/],
    ['staff', 'payrol', /no key and no bucket payrol\. Did you mean alias\/payroll\?/],
    ['staff', 'salaries', /no key and no bucket salaries\. There is alias\/payroll\./],
  ] as const) {
    const { code, stderr, lines } = await ask(who, what);
    assert.deepEqual([code, lines], [1, ['']]);
    assert.match(stderr, said);
  }
});

test('a missing subject is reported, and reading a report is journalled', async () => {
  for (const [subject, said] of [
    ['alias/none', /there is no key alias\/none/],
    [arn.replace(/.$/, arn.endsWith('0') ? '1' : '0'), /there is no key/],
    ['no-such-bucket', /no key and no bucket/],
    ['s3://no/thing', /no object thing in a bucket no/],
    ['sse-s3:000000000000', /stored nothing under SSE-S3/],
  ] as const) {
    const { code, stderr } = await server.custody('report', subject);
    assert.equal(code, 1);
    assert.match(stderr, said);
  }
  const { stdout } = await server.command('audit', 'tail', '--json');
  assert.match(stdout, /ReportCustody/);
  assert.match(stdout, /AskCustody/);
});
