/**
 * Two properties of the answers on random set-ups. Every `custody declare` that is printed is accepted, and
 * is not printed again afterwards. And no declaration improves an answer which says that no change would.
 * LOCKHOLM_FUZZ multiplies the number of set-ups.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Answers } from '../../src/cli/declarations/answers.ts';
import { DeclaredNames } from '../../src/cli/declarations/names.ts';
import { compareLevels } from '../../src/custody-rules/levels.ts';
import { RULES_ROW, rulesTable } from '../../src/platform/service/custodians/rules.ts';
import { importing } from '../kms/importing.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms } from '../support/kms.ts';
import { rounds, seeded } from '../support/random.ts';
import { overwriteRow } from '../support/rows.ts';
import {
  backupAt,
  type Given,
  HOST,
  hsmKey,
  inClusters,
  machine,
  reporterOf,
  withCredential,
} from './collected.ts';
import { Operator, policyOf, trustIssuer } from './declaring.ts';

const kms = await startKms();
after(() => kms.stop());
const { pick } = seeded('printed commands');

const accounts = [
  { AccountId: ACCOUNT, Name: 'shop' },
  { AccountId: OTHER_ACCOUNT, Name: 'branch' },
];
for (const { AccountId: id, Name: name } of accounts)
  await overwriteRow(kms.rows, 'account', id, { id, name, created: 0 });
const custodians = ['ana', 'ben'];
await overwriteRow(kms.rows, rulesTable.name, RULES_ROW, {
  established: 0,
  serial: 2,
  rules: {
    people: custodians.map((name) => ({ name, roles: ['custodian'] })),
    actions: { rules: { custodian: 1 } },
    maxNoticeDelayDays: 0,
  },
});
await withCredential(kms);

async function keyFor(...others: readonly string[]): Promise<string> {
  const AWS = [ACCOUNT, ...others].map((id) => `arn:aws:iam::${id}:root`);
  const Policy = policyOf({ Effect: 'Allow', Principal: { AWS }, Action: 'kms:*', Resource: '*' });
  return (await kms.call('CreateKey', { Policy })).KeyMetadata.Arn;
}
const { emptyKey, importInto } = importing(() => kms);
const keys = {
  plain: await keyFor(),
  ofIssuer: await keyFor(),
  ofBranch: await keyFor(OTHER_ACCOUNT),
  ofFutureAccount: await keyFor('777788889999'),
  imported: (await emptyKey()).Arn,
  inHsms: await hsmKey(kms),
};
await importInto(keys.imported, Buffer.alloc(32, 7));
await trustIssuer(kms, 'id.example.com', keys.ofIssuer);
const made = kms.clock.time;
kms.clock.time += 60_000;

const hsm = inClusters({
  id: 'cluster-1',
  mode: 'manual',
  members: [{ id: 'hsm-1', host: HOST, user: undefined, isUnlocked: true }],
  backups: [],
  open: { machines: [[HOST], ['203.0.113.5']], from: made, to: undefined },
  extractable: false,
  store: { id: 'cks-1', isConnected: true, canConnect: true, passwordDiscarded: false, passwordSince: 0 },
});

/** `reported` has the parties that only the server's report names. */
const known = (reported: readonly string[] = []) => new DeclaredNames({ accounts, custodians, reported });

interface SetUp {
  readonly key: keyof typeof keys;
  readonly answers: readonly Answers[];
  readonly server: Given;
}

function drawSetUp(key: SetUp['key']): SetUp {
  const held = { ...machine.seal, isThere: false, inDataFolder: false };
  const seal = pick([
    machine.seal,
    { ...held, needsQuorum: true, slots: ['quorum-1'], heldSlots: ['quorum-1'] },
    { ...held, slots: ['command'], heldSlots: ['command'] },
  ]);
  const backups = [backupAt(kms.clock.time, { where: pick(['machine', 'bucket'] as const) })];
  const answers = [
    pick([{}, { selfHosted: ACCOUNT }, { selfHosted: ACCOUNT }]),
    pick([{}, { jurisdiction: ['DE'] }, { jurisdiction: ['DE'] }]),
    pick([{}, { provider: 'Former' }]),
    pick([{}, { provider: 'nobody' }, { provider: 'nobody' }, { provider: 'Acme' }]),
  ];
  return { key, answers, server: { backups, machine: { seal, listensBeyondHost: pick([true, false]) } } };
}

function reporterAfter({ answers, server, key }: SetUp, more?: (operator: Operator) => unknown) {
  const operator = answers.reduce((before, each) => before.declare(each, HOST, known()), new Operator(made));
  more?.(operator);
  return reporterOf(kms, operator.given({ ...server, ...(key === 'inHsms' && { hsm }) }));
}

/** Returns the options of each command in a text, as they were printed. */
const commandsIn = (text: string): readonly string[] =>
  Array.from(
    text.matchAll(/lockholm custody declare((?: --[a-z-]+ (?:'[^']*'|[^\s"]*[^\s".,]))+)/g),
    ([, options = '']) => options,
  );

/** Fills in the words in capitals, and declares. */
function run(operator: Operator, options: string, reported: readonly string[]): void {
  const given = Array.from(
    options.matchAll(/--(\S+) (?:'([^']*)'|(\S+))/g),
    ([, flag = '', quoted, plain]) => [
      flag.replace(/-(.)/g, (_, letter) => letter.toUpperCase()),
      (quoted ?? plain ?? '').replace(/\b(?:YOUR_COUNTRY|COUNTRY)$/, 'DE').replace(/\bNAME\b/, 'Eve'),
    ],
  );
  const { machine: host = HOST, ...answers } = Object.fromEntries(given);
  operator.declare(answers, host, known(reported));
}

/** The most favourable answers to each question. */
const favourable: readonly Answers[] = [
  { jurisdiction: ['DE'] },
  { provider: 'nobody' },
  { selfHosted: `${ACCOUNT},${OTHER_ACCOUNT}` },
  { issuer: ['https://id.example.com=us'] },
  { jurisdiction: ['backup-provider=DE', 'slot-holders=DE', 'host-provider=DE', 'branch=DE'] },
  { confined: 'staff', tlsProxy: 'yes', sealService: 'yes' },
];

for (let round = 0; round < rounds(6); round++) {
  const setUp = drawSetUp((Object.keys(keys) as SetUp['key'][])[round % 6] ?? 'plain');
  const arn = keys[setUp.key];
  const about = JSON.stringify([setUp.key, setUp.answers, setUp.server]);

  test(`set-up ${round}: each assumption’s command is accepted, and ends it for its first name`, async () => {
    const { unknown } = await reporterAfter(setUp).about(arn);
    const reported = unknown.flatMap(({ names }) => names);
    for (const { about: topic, declare, names } of unknown) {
      const isJurisdiction = declare.includes('--jurisdiction');
      const declareAll = (operator: Operator) =>
        isJurisdiction
          ? operator.declare({ jurisdiction: names.map((name) => `${name}=DE`) }, HOST, known(reported))
          : run(operator, commandsIn(declare)[0] ?? assert.fail(declare), reported);
      const later = await reporterAfter(setUp, declareAll).about(arn);
      const left = later.unknown.find((each) => each.about === topic)?.names ?? [];
      const ended = isJurisdiction ? names : names.slice(0, 1);
      assert.deepEqual(
        [left.filter((name) => ended.includes(name)), later.warnings],
        [[], []],
        `${declare} ${about}`,
      );
    }
  });

  test(`set-up ${round}: an answer’s commands end its caveats, and "no change" is true`, async () => {
    const reported = (await reporterAfter(setUp).about(arn)).unknown.flatMap(({ names }) => names);
    for (const who of ['US government', round % 2 === 0 ? 'provider' : 'external-principals']) {
      const ask = (more?: (operator: Operator) => unknown) => reporterAfter(setUp, more).ask(who, arn);
      const printedBy = ({ next, assumed, caveats, warnings }: Awaited<ReturnType<typeof ask>>) =>
        commandsIn([next, assumed, ...caveats, ...warnings].join('\n'));
      const answer = await ask();
      for (const options of printedBy(answer)) {
        const later = await ask((operator) => run(operator, options, reported));
        assert.ok(!printedBy(later).includes(options), `${who}:${options} ${about}`);
        assert.deepEqual(later.warnings, [], `${who}:${options} ${about}`);
      }
      if (!/no change/i.test(answer.next)) continue;
      const best = await ask((operator) => favourable.map((each) => operator.declare(each, HOST, known())));
      assert.ok(compareLevels(best.level, answer.level) <= 0, `${who}: ${best.level} ${about}`);
    }
  });
}

const company: readonly Answers[] = [{ selfHosted: ACCOUNT, jurisdiction: ['DE'], provider: 'nobody' }];
const askCompany = (who: string, key: SetUp['key'], server: Given = {}, ...more: readonly Answers[]) =>
  reporterAfter({ key, server, answers: [...company, ...more] }).ask(who, keys[key]);

test('the advice about an undeclared issuer is to declare it, and not to remove it', async () => {
  for (const who of ['external-principals', 'US government', 'issuer id.example.com']) {
    const { next, steps } = await askCompany(who, 'ofIssuer');
    assert.deepEqual(commandsIn(next), [' --issuer https://id.example.com=NAME'], who);
    assert.doesNotMatch(steps.join(), /remove-statement/);
  }
});

test('an answer asks whether another account is yours, and then counts it as yours', async () => {
  const { level, assumed = '' } = await askCompany('external-principals', 'ofBranch');
  const both = `${ACCOUNT},${OTHER_ACCOUNT}`;
  assert.deepEqual([level, commandsIn(assumed)], ['until-revoked', [` --self-hosted ${both}`]]);
  for (const who of ['external-principals', 'US government'])
    assert.equal((await askCompany(who, 'ofBranch', {}, { selfHosted: both })).level, 'no', who);
});

test('custodians and the holders of a quorum have the operator’s jurisdiction, but another service does not', async () => {
  const heldBy = (...heldSlots: readonly string[]) => ({
    machine: { seal: { ...machine.seal, heldSlots } },
    backups: [backupAt(kms.clock.time, { where: 'bucket' })],
  });
  const atHome = { jurisdiction: ['backup-provider=DE'] };
  const { level, caveats } = await askCompany('US government', 'plain', heldBy('quorum-1'), atHome);
  assert.deepEqual([level, caveats.filter((caveat) => !/own premises/.test(caveat))], ['no', []]);
  const { next, assumed } = await askCompany('US government', 'plain', heldBy('command'), atHome);
  assert.deepEqual(commandsIn(`${next} ${assumed}`), [' --jurisdiction slot-holders=COUNTRY']);
  const abroad = { jurisdiction: ['ana=US', 'ben=US'] };
  assert.equal((await askCompany('US government', 'plain', {}, abroad)).level, 'until-revoked');
});

test('if a provider has only the backup, the advice is not to move the data', async () => {
  const server = { backups: [backupAt(kms.clock.time, { where: 'bucket' })] };
  for (const who of ['provider', 'US government']) {
    const { answer, steps } = await askCompany(who, 'plain', server, {
      jurisdiction: ['backup-provider=US'],
    });
    assert.deepEqual([answer, steps], ['Only through you', []], who);
  }
});

test('a jurisdiction can be declared under the words that an answer uses for a party', () => {
  const meant = ['the hosting provider', 'The seal’s holders', 'backup provider', 'AWS', 'the provider'].map(
    (name) => known().party(name, []),
  );
  assert.deepEqual(meant, ['host-provider', 'slot-holders', 'backup-provider', 'xks-provider', 'operator']);
  assert.equal(known(['issuer id.example.com']).party('id.example.com', []), 'issuer id.example.com');
});
