/** `lockholm custody` as its users run it: table, JSON by its schema, page, checks, paths. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateAliasCommand,
  CreateKeyCommand,
  EncryptCommand,
  GenerateDataKeyCommand,
} from '@aws-sdk/client-kms';
import type { CompareEncryptionResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { schemaProblems } from '../../src/base/text/schema.ts';
import { reportText } from '../../src/cli/commands/custody/text.ts';
import { toApiRating } from '../../src/custody-report/evaluate/results.ts';
import { packReport, unpackReport } from '../../src/custody-report/format/packed.ts';
import { reportSchema } from '../../src/custody-report/format/schema.ts';
import { reportPage } from '../../src/custody-report/report-analysis.ts';
import { evaluateFacts } from '../../src/custody-rules/evaluate-facts.ts';
import { factsSchema } from '../../src/custody-rules/facts-file.ts';
import { isSafe } from '../../src/custody-rules/levels.ts';
import { limits } from '../../src/custody-rules/limits.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { policyOf, succeeded } from '../support/any-service.ts';
import { type RunningServer, startRunning } from './running.ts';

let server: RunningServer;
let arn: string;
before(async () => {
  const by = { 'declared-by': '<b>A</b>', 'declared-at': '2026-11-24' };
  server = await startRunning([
    { fact: 'party', party: '<script>"&\u202e', kind: 'root', owner: 'operator', ...by },
    { fact: 'jurisdiction', party: 'staff', jurisdiction: 'EU', ...by },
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
    assert.ok(evaluateFacts(JSON.parse(JSON.stringify(file)), { key: arn }));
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
    const path = join(import.meta.dirname, '../../schemas', `${name}.json`);
    assert.deepEqual(
      JSON.parse(readFileSync(path, 'utf8')),
      JSON.parse(JSON.stringify(schema)),
      'npm run generate',
    );
  }
});

test('the text report of one subject fits one screen of 80 columns, apart from its findings', async () => {
  const { stdout, code } = await server.custody('report', 'alias/payroll');
  assert.equal(code, 0);
  const text = reportText(await server.report('alias/payroll'), 80);
  const lines = text.split('\n');
  assert.ok(text.replace(/^FINDINGS\n.*?\n\n/ms, '').split('\n').length <= 24, text);
  assert.ok(lines.every((line) => line.length <= 80));
  for (const shown of [stdout, text])
    for (const wanted of [
      /^alias\/payroll: customer managed key, enabled$/m,
      /^ {2}WHO +CAN READ IT +OBTAIN THE KEY +USE THE KEY$/m,
      /^ {2}The provider +Yes, permanently +Yes +Yes$/m,
      /^ {2}A government in the EU /m,
      /^ {2}External principals +No +No +No\n\n {2}"No" and "Only through" do not consider .*#limitations$/ms,
      /^FINDINGS\n {2}1\. Seal stored with the data: .*CAN READ IT/s,
      /^The report makes assumptions about: .*^To declare more: lockholm custody declare --jurisdiction COUNTRY --provider NAME$/ms,
      /^For COUNTRY, list the operator’s country, its parent company’s,\s.*NAME\sis\sthe\shosting\sprovider\.$/ms,
    ])
      assert.match(shown, wanted);
  // The letters of the JSON are in no text for people.
  assert.doesNotMatch(stdout, /\b[OKHXT]\.|\balone\b|operator-as-one/);
});

test('on request the report shows the details behind its verdicts', async () => {
  const { stdout, code } = await server.custody('report', 'alias/payroll', '--details');
  assert.equal(code, 0);
  for (const wanted of [
    /^ {2}could have taken a copy: .* since\s+20/m,
    /Seal stored with the data/,
    /arn:aws:iam::000000000000:root: 1 plaintext data key, 0 plaintexts/,
    /By <b>A<\/b>, 2026-11-24: .*staff\s+is\s+under\s/s,
    /Who the hosting provider is .*\s+lockholm custody declare --machine \S+ --provider NAME/,
    /^As of 20/m,
  ])
    assert.match(stdout, wanted);
  assert.equal(stdout.match(/CAN READ IT/g)?.length, 1);
  const lines = stdout.split('\n');
  assert.ok(lines.length <= 70 && lines.every((line) => line.length <= 120), stdout);
  // Whoever keeps the seal gets "No", so no answer depends on who that is.
  assert.doesNotMatch(stdout, /--holder seal=/);
  assert.match(JSON.stringify((await server.report('alias/payroll')).unknown), /--holder seal=/);
  const prose = lines.filter((line) => !line.includes('lockholm custody')).join('\n');
  assert.doesNotMatch(prose, /\$\d|\w\(|authority:|attacker-|-as-one|service-account|api-process/);
});

test('the HTML page is complete, escapes every name, and loads no external resources', async () => {
  const path = join(server.folder, 'page.html');
  const { code, stderr } = await server.custody('report', '--html', path);
  assert.equal(code, 0, stderr);
  const page = await readFile(path, 'utf8');
  assert.equal((await stat(path)).mode & 0o777, 0o600);
  assert.doesNotMatch(page, /<script|<b>A<|\u202e/);
  assert.match(page, /&lt;script&gt;&quot;&amp;\\u202e/);
  assert.doesNotMatch(page, /\s(?:src|href)=(?!"#)|url\(|@import/i);
  assert.match(page, /Content-Security-Policy" content="default-src 'none'/);
  assertBalanced(page);
  for (const wanted of [
    '<details><summary>',
    '@page { size: A4',
    'prefers-color-scheme: dark',
    'Whoever runs this server',
    'Obtain the key: Yes<br>Use the key: Yes',
    'secrets that people keep. <a href="#limits">',
    '<h2 id="limits">',
    ...limits,
  ])
    assert.ok(page.includes(wanted), wanted);
  assert.match(page, /<main>\s*<h2>Findings/);
  assert.doesNotMatch(page, /Encryption option/);
});

test('the HTML page of one key has the next step, and no internal names', async () => {
  const path = join(server.folder, 'key.html');
  const { code, stderr } = await server.custody('report', 'payroll', '--html', path);
  assert.equal(code, 0, stderr);
  const page = await readFile(path, 'utf8');
  assertBalanced(page);
  assert.match(page, /Next: run Lockholm on your own premises.*lockholm init .*--self-hosted yes/s);
  assert.match(page, /The operator’s staff is under /);
  assert.match(page, /<p>This assumes that a provider runs the server/);
  // The text in <code> is for typing, and so has the names that commands and settings accept.
  const text = page.replaceAll(/<(style|code)>.*?<\/\1>|<[^>]*>/gs, ' ');
  assert.doesNotMatch(
    text,
    /custody ask|\w\(|authority:|attacker-(?:with|on)|-as-one|service-account|host-provider|(?:domain|hsm)-key|data-folder|seal-file/,
  );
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
  assert.match(page, /class="verdict permanently" [^>]*data-label="The provider">Yes, permanently</);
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
    [3, ['provider permanently'], /provider permanently: arn:.*: Yes, permanently/],
    [0, ['staff permanently'], /^$/],
    [3, ['staff permanently', 'staff until-revoked'], /staff until-revoked: .*: Yes, until revoked/],
    [0, ['external-principals only-through'], /^$/],
    // From the next start.
    [3, ['release permanently'], /release permanently/],
    // Nobody is declared to be under this jurisdiction, but some parties may be.
    [3, ['Japanese government until-revoked'], /Yes, permanently/],
    [2, ['somebody until-revoked'], /nobody here is called "somebody"/],
    [2, ['Germny government until-revoked'], /Germany/],
    [2, ['root-atacker until-revoked'], /Did you mean "root-attacker"\? An example/],
    [2, ['staff lonely'], /then one of permanently, until-revoked, not-known, only-through\./],
    [2, ['staff no'], /then one of/],
    [2, ['until-revoked'], /must name who could read/],
  ];
  for (const [expected, conditions, said] of codes) {
    const flags = conditions.flatMap((condition) => ['--fail-if', condition]);
    const { code, stderr } = await server.custody('report', arn, ...flags);
    assert.equal(code, expected, `${conditions}: ${stderr}`);
    assert.match(stderr, said);
  }
});

test('a cell is explained by rules and facts, each with its basis', async () => {
  const explain = (who: string, ...args: readonly string[]) =>
    server.custody('ask', who, 'alias/payroll', ...args);
  const { stdout, code } = await explain('service-account', '--question', 'material');
  assert.equal(code, 3);
  assert.match(
    stdout,
    /^arn:.*: service-account, material: Yes, permanently: can obtain the key undetected\.$/m,
  );
  assert.match(
    stdout,
    /1\. They can read the memory of the server’s process that holds the keys\. \[rule 4\]/,
  );
  assert.match(stdout, /user account can act as the user .*\. \(enforced by the operating system on/);
  const json = JSON.parse((await explain('release', '--question', 'U', '--json')).stdout);
  assert.match(JSON.stringify(json.Explanation.FromNextStart[0].Steps), /"Rule":18/);
  assert.match((await explain('nobody', '--question', 'U')).stderr, /nobody here is called "nobody"/);
  assert.equal((await explain('staff', '--question', 'X')).code, 2);
});

test('every format states and applies the assumption that the machine is off', async () => {
  const page = join(server.folder, 'off.html');
  const { stdout, code } = await server.custody('report', arn, '--stopped', '--html', page);
  assert.equal(code, 0);
  assert.match(stdout, /^As if the server and the HSMs on .* were stopped/);
  assert.match(stdout, /^ {2}Stolen server +Yes, permanently/m);
  assert.match(
    await readFile(page, 'utf8'),
    /<h1>Who can read alias\/payroll without your cooperation, once the server is stopped\?<\/h1>.*As if the server/s,
  );

  const now = await server.report(arn);
  const off = await server.report(arn, '--stopped');
  assert.deepEqual([now.stopped, off.stopped], [false, true]);
  assert.deepEqual(schemaProblems(reportSchema(), packReport(off)), []);
  const staff = ['--fail-if', 'staff until-revoked'];
  assert.equal((await server.custody('report', arn, ...staff)).code, 3);
  assert.equal((await server.custody('report', arn, '--stopped', ...staff)).code, 0);

  const asked = ['ask', 'service-account', arn, '--question', 'M', '--stopped'];
  const why = (await server.custody(...asked)).stdout;
  assert.match(
    why,
    /, once it is stopped: service-account, M: Yes, permanently: can obtain the key undetected\.$/m,
  );
  assert.match(why, /\[rule 10\]/);
  assert.doesNotMatch(why, /\[rule 8\]/, 'no memory');
  assert.equal(JSON.parse((await server.custody(...asked, '--json')).stdout).Stopped, true);
});

const ask = async (who: string, what = 'payroll', ...options: readonly string[]) => {
  const { code, stdout, stderr } = await server.custody('ask', who, what, ...options);
  return { code, stderr, lines: stdout.trim().split('\n') };
};

test('an answer has the level, the path, who would notice, and one next step', async () => {
  const { code, lines, stderr } = await ask('our hosting company', arn);
  assert.deepEqual([code, stderr], [3, '']);
  assert.deepEqual(lines, [
    'Yes, permanently. The hosting provider can copy the key from this server’s memory. You would not notice.',
    '',
    'This assumes that a provider runs the server. If you run it yourself, declare that with lockholm custody declare.',
    '',
    'If the assumption is correct, run Lockholm on your own premises, and move the data there. The answer then becomes "No". For the commands and their side effects, add --steps.',
  ]);
  const full = (await ask('our hosting company', arn, '--steps', '--why')).lines.join('\n');
  assert.match(
    full,
    /Before you start:\n- The move deletes the data here.*\d\. On your own premises, .*They can control the machine/s,
  );
  for (const [who, start] of [
    [
      'stolen-server',
      'Yes, permanently. Someone who steals the machine can take the key from the data folder, and decrypt it with the seal, which is stored in the same place.',
    ],
    ['staff', 'Yes, until revoked. The operator’s staff can use the key through this server.'],
    [
      'release',
      'Yes, permanently. Release can change the software of this server, and take the key at the next start.',
    ],
    ['EU government', 'Yes, permanently. A government in the EU can order '],
    ['external-principals', 'No. External principals can neither obtain the key nor use it.'],
    ['anybody', 'No. The public can neither obtain the key nor use it.'],
  ] as const) {
    const [first = ''] = (await ask(who)).lines;
    assert.ok(first.startsWith(start), first);
  }
  const [assumed = ''] = (await ask('US government')).lines;
  assert.match(
    assumed,
    /^Yes, permanently\. The US government can order .* \(jurisdiction not declared\) to /,
  );
});

test('definitions appear only with --details, and a line says so', async () => {
  for (const command of [
    ['ask', 'stolen-server', 'payroll'],
    ['ask', 'stolen-server', 'payroll', '--steps'],
    ['report', 'payroll'],
  ]) {
    const brief = (await server.custody(...command)).stdout;
    const detailed = (await server.custody(...command, '--details')).stdout;
    const shows = (pattern: RegExp) => [pattern.test(brief), pattern.test(detailed)];
    assert.deepEqual(shows(/The seal is the file/), [false, true], command.join(' '));
    assert.deepEqual(shows(/^For definitions and .*assumptions, add --details\.$/m), [true, false]);
  }
});

test('exactly the safe answers state their limits, and the guide lists all limits', async () => {
  const { Options }: CompareEncryptionResponse = JSON.parse(
    (await server.custody('compare', '--json')).stdout,
  );
  const [subject] = (await server.report('payroll')).subjects;
  const ratings = [
    ...Options.flatMap(({ Ratings }) => Ratings),
    ...(subject?.answers ?? []).map(toApiRating),
  ];
  assert.ok(ratings.some(({ Level }) => Level === 'only-through'));
  for (const { Level, Limit } of ratings) assert.equal(Limit !== undefined, isSafe(Level), Level);
  const { lines } = await ask('external-principals');
  assert.match(
    lines[2] ?? '',
    /^Not considered: leaked access keys.* docs\/audit\/custody-report\.md#limitations$/,
  );
  const guide = readFileSync(join(import.meta.dirname, '../../docs/audit/custody-report.md'), 'utf8');
  assert.deepEqual(guide.split('## Limitations')[1]?.match(/(?<=^- ).*/gm), limits);
});

test('the comparison is one table that fits a screen, and keeps the conditions of its safe answers', async () => {
  const { stdout } = await server.custody('compare');
  const lines = stdout.trimEnd().split('\n');
  assert.ok(lines.length <= 24 && lines.every(({ length }) => length <= 100), stdout);
  for (const option of ['Customer managed key', 'Imported key', 'Exported from', 'Custom key store on this'])
    assert.match(stdout, new RegExp(`^${option}.*? {2}Can obtain( +Can obtain)+$`, 'm'));
  assert.match(stdout, /^Custom key store on a second machine +Can use( +Can use)+$/m);
  assert.match(stdout, /^Your own key store, disconnected +Needs you /m);
  assert.match(stdout, /^Lockholm on your own machine +No +Can obtain/m);
  assert.match(stdout.replaceAll('\n', ' '), /stand on your own premises.*Not considered: .*#limitations/);
  assert.doesNotMatch(stdout, /\$\d/);
});

test('the details of the comparison name the offer of AWS that each price is for', async () => {
  const { stdout } = await server.custody('compare', '--details');
  assert.match(stdout, /^option:imported-key +Imported key \(BYOK\) +\$1 a month in AWS KMS$/m);
  assert.match(stdout, /^option:custom-key-store .* \$2,337 a month with AWS CloudHSM$/m);
  assert.match(stdout, /^option:own-hsms +Custom key store on a second machine$/m);
  assert.match(stdout.replaceAll('\n', ' '), /A data centre that houses it could take its disks/);
});

test('a question that cannot be answered is never answered with No', async () => {
  const { code, stderr } = await ask('Germny government');
  assert.equal(code, 1);
  assert.match(stderr, /Germany/);
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({ Origin: 'EXTERNAL' }));
  assert.equal((await ask('staff', KeyMetadata?.KeyId)).code, 1, 'there is no material yet');
});

test('the answer is available as JSON, including for a machine assumed to be off', async () => {
  const { lines } = await ask('stolen disk', 'payroll', '--json', '--stopped');
  const { Subject, Actor, Stopped, Level, Answer } = JSON.parse(lines.join('\n'));
  assert.deepEqual([Subject, Actor, Stopped, Level], [arn, 'attacker-with-disk', true, 'permanently']);
  assert.match(Answer, /^Yes, /);
});

test('an unknown actor or subject is refused with the valid choices', async () => {
  for (const [who, what, said] of [
    ['hostng provider', 'payroll', /called "hostng provider"\. Did you mean "hosting provider"\?/],
    ['Zoe', 'payroll', /called "Zoe"\. Ask about provider, .* such as "US government"\. .* --html/],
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

test('the report on one bucket says that the bucket is public', async () => {
  const s3 = async (method: string, path: string, options = {}) =>
    succeeded(await s3Caller(server)(method, path, options));
  await s3('PUT', '/website');
  await s3('PUT', '/website/index.html', { body: 'x' });
  await s3('DELETE', '/website?publicAccessBlock');
  const body = policyOf({
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::website/*',
  });
  await s3('PUT', '/website?policy', { body });
  const report = await server.report('s3://website');
  assert.match(reportText(report, 80), /Public: anybody can read s3:\/\/website/);
  assert.match(reportPage(report), /Public<.*: anybody can read s3:\/\/website/);
});
