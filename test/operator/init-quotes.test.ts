/** For any text values, an init file gives the same resources and decisions with and without quotes. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseDocument } from 'yaml';
import { InitError } from '../../src/operator/init/error.ts';
import { readInit } from '../../src/operator/init/file.ts';
import { decideCase } from '../../src/platform/auth/decision-case.ts';
import { normalisePolicy } from '../../src/policy/normalise.ts';
import { type Random, rounds, sample, seeded } from '../support/random.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-init-quotes-'));
after(() => rmSync(folder, { recursive: true, force: true }));

/** Returns the file's only document, or undefined if the file is refused. */
function read(text: string): Readonly<Record<string, unknown>> | undefined {
  writeFileSync(join(folder, 'init.yaml'), text);
  try {
    return readInit(join(folder, 'init.yaml'))[0]?.document;
  } catch (error) {
    if (error instanceof InitError) return undefined;
    throw error;
  }
}

const NUMBERS = '0 00 1 7 10 . .0 .50 e e3 E-2 + - 0x 0o 0b F _ : 012345678901 9007199254740993'.split(' ');
const WORDS = 'true True FALSE null Null ~ yes No off .inf .NaN 2027-01-05 = << a Köln'.split(' ');

/** Returns a text that YAML's syntax allows without quotes. In `a #b`, for example, `#b` is a comment. */
function plainText(random: Random): string {
  for (;;) {
    const pieces = random.below(3) === 0 ? [...NUMBERS, ...WORDS] : NUMBERS;
    const text =
      random.below(5) === 0
        ? random.pick(WORDS)
        : Array.from({ length: 1 + random.below(3) }, () => random.pick(pieces)).join('');
    const parsed = parseDocument(`- ${text}`, { schema: 'failsafe' });
    if (parsed.errors.length === 0 && parsed.get(0) === text) return text;
  }
}

const PLACES = [
  'user',
  'policy',
  'description',
  'tag',
  'tagValue',
  'key',
  'text',
  'condition',
  'listed',
] as const;
type Values = Readonly<Record<(typeof PLACES)[number], string>>;

const OPERATORS = ['StringEquals', 'StringNotEquals', 'StringLike', 'NumericEquals', 'DateEquals', 'Bool'];
const CONTEXT_KEY = 'aws:RequestTag/team';

const fileWith = (values: Values, operator: string): string => `
users:
  - name: ${values.user}
    policies:
      ${values.policy}:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: "s3:*", Resource: "*"}
          - Effect: Deny
            Action: "s3:*"
            Resource: "*"
            Condition:
              ${operator}:
                ${CONTEXT_KEY}: ${values.condition}
          - Effect: Deny
            Action: "s3:*"
            Resource: "*"
            Condition:
              ForAnyValue:StringEquals:
                ${CONTEXT_KEY}:
                  - ${values.listed}
keys:
  - aliases: [alias/a]
    description: ${values.description}
    tags:
      ${values.tag}: ${values.tagValue}
buckets:
  - name: abc
    objects:
      - key: ${values.key}
        text: ${values.text}
`;

/** Returns the resources as the server compares them, and the decision for a request with each value. */
function outcomeOf(document: Readonly<Record<string, unknown>>, probes: readonly string[]) {
  const [user] = document.users as readonly { readonly policies: Readonly<Record<string, object>> }[];
  const policies = Object.entries(user?.policies ?? {});
  const decide = (value: string) =>
    decideCase({
      request: {
        principal: 'arn:aws:iam::000000000000:user/app',
        action: 's3:GetObject',
        resource: 'arn:aws:s3:::abc/a',
        context: { [CONTEXT_KEY]: value },
      },
      policies: { identity: policies.map(([, policy]) => policy) },
    }).decision;
  const users = { ...user, policies: policies.map(([name, policy]) => [name, normalisePolicy(policy)]) };
  return { resources: { ...document, users }, decisions: probes.map(decide) };
}

test('quotes change neither the resources nor the decisions of an init file that is accepted', () => {
  const random = seeded('init quotes');
  const total = sample(rounds(300));
  const decisions = new Set<string>();
  let compared = 0;
  for (let round = 0; round < total; round++) {
    // Vary only some places, because a single refused value would hide all others.
    const texts = PLACES.map(
      (place) => [place, random.below(3) === 0 ? plainText(random) : 'true0'] as const,
    );
    const plain = { ...Object.fromEntries(texts), condition: plainText(random) } as Values;
    const quoted = Object.fromEntries(PLACES.map((place) => [place, JSON.stringify(plain[place])])) as Values;
    const operator = random.pick(OPERATORS);
    const [withoutQuotes, withQuotes] = [read(fileWith(plain, operator)), read(fileWith(quoted, operator))];
    if (withoutQuotes === undefined || withQuotes === undefined) continue;
    const probes = [plain.condition, plain.listed].flatMap((text) => [
      text,
      text.toLowerCase(),
      `${Number(text)}`,
    ]);
    const expected = outcomeOf(withQuotes, probes);
    assert.deepEqual(outcomeOf(withoutQuotes, probes), expected, fileWith(plain, operator));
    for (const decision of expected.decisions) decisions.add(decision);
    compared++;
  }
  assert.ok(compared > total / 3, `only ${compared} files were accepted`);
  assert.deepEqual([...decisions].sort(), ['allowed', 'explicitDeny']);
});

test('numbers and booleans in other spellings stay valid where they are meant as such', () => {
  const values = Object.fromEntries(PLACES.map((place) => [place, 'a'])) as Values;
  for (const [operator, condition, matching] of [
    ['NumericEquals', '1e3', '1000'],
    ['NumericEquals', '0x10', '16'],
    ['NumericEquals', '1.50', '1.5'],
    ['DateEquals', '1.8e9', '1800000000'],
    ['Bool', 'False', 'false'],
  ] as const) {
    const document = read(fileWith({ ...values, condition }, operator)) ?? assert.fail(condition);
    assert.deepEqual(outcomeOf(document, [matching, '77777']).decisions, ['explicitDeny', 'allowed']);
  }
  assert.deepEqual(read('keys: [{aliases: [alias/a], rotate: True}]'), {
    keys: [{ aliases: ['alias/a'], rotate: true }],
  });
});

test('the files of a folder are read whatever the case of their extension', () => {
  mkdirSync(join(folder, 'several'));
  for (const name of ['a.yaml', 'B.YML']) writeFileSync(join(folder, 'several', name), 'keys: []');
  assert.equal(readInit(join(folder, 'several')).length, 2);
});
