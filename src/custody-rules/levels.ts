/**
 * The five levels of an answer to "Who can read it without your cooperation?" (docs/audit/custody-report.md,
 * "Answers and exit codes"). The API, the command line, the console and the reports all use them.
 */

import type {
  Ability,
  CompareEncryptionResponse,
  EncryptionOption,
  Level,
  OptionId,
  Rating,
} from '@lockholm/base/aws/shapes/lockholm';

export type { Level };

/**
 * The levels from worst to best. "Not known" never counts as "No", because an unknown party may have the key.
 */
export const levels = [
  'permanently',
  'until-revoked',
  'not-known',
  'only-through',
  'no',
] as const satisfies Level[];

export interface LevelStyle {
  /** In an answer, "Only through" is followed by the parties that are needed. */
  readonly words: string;
  readonly meaning: string;
  readonly colour: 'red' | 'amber' | 'grey' | 'blue' | 'green';
  readonly exitCode: 0 | 3 | 4;
}

export const levelStyles: Readonly<Record<Level, LevelStyle>> = {
  permanently: {
    words: 'Yes, permanently',
    meaning: 'They can obtain the key, and then read every copy of the data. You cannot revoke that access.',
    colour: 'red',
    exitCode: 3,
  },
  'until-revoked': {
    words: 'Yes, until revoked',
    meaning:
      'They cannot obtain the key, but can use it or see the unencrypted data until their access is revoked. They keep what they have read.',
    colour: 'amber',
    exitCode: 3,
  },
  'not-known': {
    words: 'Not known',
    meaning: 'The records cannot rule out access. Treat this answer as "Yes".',
    colour: 'grey',
    exitCode: 4,
  },
  'only-through': {
    words: 'Only through',
    meaning: 'They need the cooperation of those whom the answer names.',
    colour: 'blue',
    exitCode: 0,
  },
  no: { words: 'No', meaning: 'They have no known means of reading the data.', colour: 'green', exitCode: 0 },
};

/**
 * Returns the words of a level. `whom` names the parties that are needed, and matters only for "Only
 * through".
 */
export const levelText = (level: Level, whom = 'you'): string =>
  level === 'only-through' ? `${levelStyles[level].words} ${whom}` : levelStyles[level].words;

/** Returns a negative number if `a` is worse than `b`, so that sorting puts the worst level first. */
export const compareLevels = (a: Level, b: Level): number => levels.indexOf(a) - levels.indexOf(b);

/** Returns the worst of the levels, or `no` if there are none. */
export const worstLevel = (all: readonly Level[]): Level =>
  levels.find((level) => all.includes(level)) ?? 'no';

/** Whether the party can read the data without help. */
export const isYes = (level: Level): boolean => level === 'permanently' || level === 'until-revoked';

/** Whether it is certain that the party cannot read the data without help. */
export const isSafe = (level: Level): boolean => level === 'only-through' || level === 'no';

/**
 * The parts of a verdict that determine its level. A verdict (answers.ts) lists the "ways" in which a party
 * can gain access, each with the helpers that it needs and what the party itself `brings`. The cells of the
 * JSON report have this shape.
 */
export interface LeveledVerdict {
  /** Only `alone` and `not known` matter here. */
  readonly answer: string;
  readonly ways: readonly { readonly brings: 'locked copy' | 'part' | 'nothing' }[];
  /** Set if a way needs an unknown party. */
  readonly notKnown?: true;
  readonly fromNextStart?: LeveledVerdict;
}

/** The verdicts on the material (M), on the use of the key (U), and on plaintext in transit (P). */
export type Verdicts = Readonly<Record<'M' | 'U' | 'P', LeveledVerdict>>;

/** Returns the level of one question: the worse of its verdicts now and after the server's next start. */
export function levelOfVerdict(question: keyof Verdicts, verdict: LeveledVerdict): Level {
  const both = [verdict, verdict.fromNextStart ?? verdict];
  if (both.some(({ answer }) => answer === 'alone'))
    return question === 'M' ? 'permanently' : 'until-revoked';
  if (both.some(({ answer, notKnown }) => answer === 'not known' || notKnown)) return 'not-known';
  return both.some(({ ways }) => ways.some(({ brings }) => brings !== 'nothing')) ? 'only-through' : 'no';
}

/** Returns the worst level of a party's six verdicts: three questions, each now and after the next start. */
export const levelOf = ({ M, U, P }: Verdicts): Level =>
  worstLevel([levelOfVerdict('M', M), levelOfVerdict('U', U), levelOfVerdict('P', P)]);

/**
 * Parses a level, given as `until-revoked` or as its words, such as `Yes, until revoked`. Returns undefined
 * for other text.
 */
export function parseLevel(text: string): Level | undefined {
  const simplify = (words: string) => words.toLowerCase().replaceAll(/[^a-z]/g, '');
  return levels.find((level) =>
    [level, levelStyles[level].words, levelText(level)].map(simplify).includes(simplify(text)),
  );
}

/**
 * Whether an answer fails a check, because its level is `limit` or worse. "Not known" may hide the worst
 * level, so it fails every check.
 */
export const failsLimit = (level: Level, limit: Level): boolean =>
  level === 'not-known' || compareLevels(level, limit) <= 0;

const abilityWords: Readonly<Record<Ability, string>> = {
  yes: 'Yes',
  'not-known': 'Not known',
  'with-help': 'With help',
  no: 'No',
};

/**
 * Returns the words for whether a party can obtain the key, and whether it can use the key. A party can read
 * the data without either, for example if it terminates TLS.
 */
export function abilityTexts({ Level, Obtain, Use }: Rating): readonly [obtain: string, use: string] {
  if (Obtain === undefined || Use === undefined) return ['-', '-'];
  const seesData = isYes(Level) && Use !== 'yes' ? ', but sees the data' : '';
  return [abilityWords[Obtain], abilityWords[Use] + seesData];
}

/** Groups the rows of a table that have the same answers, in the order of their first occurrence. */
export const groupByAnswers = <Row>(
  rows: readonly Row[],
  ratingsOf: (row: Row) => readonly (Rating | undefined)[],
): readonly (readonly Row[])[] => [
  ...Map.groupBy(rows, (row) =>
    JSON.stringify(ratingsOf(row).map((each) => each && [each.Answer, each.Obtain, each.Use, each.By])),
  ).values(),
];

/**
 * Explains why software HSMs on the server get the same answer as an exported key, unlike CloudHSM on AWS.
 */
export const WHY_HSMS_DO_NOT_HELP =
  'AWS states that it cannot extract keys from CloudHSM’s hardware, so on AWS a custom key store is safer than an exported key. Lockholm’s HSMs are software: the administrator of their machine can extract the keys, and the administrator of the server can use any connected key store. If the keys are in a declared hardware HSM, these administrators can use the keys, but cannot extract them.';

/**
 * A comparison of encryption options has a column for each party. Returns the column whose recommended step
 * is shown first: that of a party that may read data under the default key. A government is preferred,
 * because its next step is the option that the comparison's conclusion recommends.
 */
export function firstConcern({ Parties, Options: [first] }: CompareEncryptionResponse): number {
  const open = Parties.flatMap((_, column) => (isSafe(first?.Ratings[column]?.Level ?? 'no') ? [] : column));
  return open.find((column) => Parties[column]?.Actor.startsWith('authority:')) ?? open[0] ?? 0;
}

/**
 * Joins the parts of an answer into one or two paragraphs. `after` is the answer that the next step promises.
 */
export function answerParagraphs(
  [answer, because, noticed]: readonly [string, string, string],
  next: string,
  after: string | undefined,
  leadIn = 'Next:',
  answerName = 'The answer',
): readonly string[] {
  const step = `${leadIn} ${next.charAt(0).toLowerCase()}${next.slice(1)} ${answerName} then becomes "${after}".`;
  return [`${answer}. ${because} ${noticed}`.trim(), after ? step : next].filter((text) => text !== '');
}

const SEAL =
  'The seal is the file that protects the key under which the server encrypts all its stored keys. The server must unseal (open) that file at each start.';

/** Lockholm's own terms, which a reader who knows AWS does not know. */
const definitions: readonly (readonly [word: RegExp, definition: string])[] = [
  [/\b(?:un)?seal/i, SEAL],
  [/\bkey host/i, 'A key host is a second machine that holds the keys, and uses them for the server.'],
  [
    /\brecovery folder/i,
    'The recovery folder, which is kept off the server, has what a restore needs, and the root access key.',
  ],
];

/** Returns a paragraph that defines Lockholm's own terms in these texts, or nothing if they have none. */
export function defineTerms(texts: readonly string[]): readonly string[] {
  const used = definitions.filter(([word]) => texts.some((text) => word.test(text)));
  return used.length === 0 ? [] : [used.map(([, definition]) => definition).join(' ')];
}

/** The line that stands in for what `--details` adds. */
export const DETAILS_HINT = 'For definitions and further assumptions, add --details.';

/** Defines the terms of a report for a reader who does not know Lockholm. */
export const terms: readonly (readonly [term: string, meaning: string])[] = [
  [
    'Provider',
    'The company that operates the server for you, if there is one, and the suppliers of the server, such as its hosting provider, its data centre or your identity provider.',
  ],
  [
    'Government',
    'An authority that can give legal orders to everyone in its jurisdiction, and seize their machines and backups. Anyone with no declared jurisdiction counts as subject to every jurisdiction.',
  ],
  ['Attacker with root', 'Someone who gains full administrative control of the running server.'],
  ['Stolen server', 'Someone who takes the server while it is switched off, with its disks and backups.'],
  ['External principals', 'Other accounts, anonymous callers, and everyone else outside your organization.'],
  [
    'HSM',
    'A hardware security module, which stores keys and uses them on request. Lockholm’s own HSMs are software.',
  ],
  ['Seal', SEAL],
];

/** A heading in the comparison, which groups the encryption options by where the key is. */
export interface OptionGroup {
  readonly title: string;
  readonly note: string;
}

/** The headings of the comparison, each under the ID of the first option in its group. */
export const optionGroups: Readonly<Partial<Record<OptionId, OptionGroup>>> = {
  'default-key': {
    title: 'The key is in KMS',
    note: 'A key that is exported from CloudHSM becomes an ordinary KMS key, on AWS and in Lockholm.',
  },
  'custom-key-store': {
    title: 'The key stays in a custom key store',
    note: 'AWS states that it cannot see keys in CloudHSM. Lockholm matches that with a hardware HSM that only you can back up, or HSMs on your own premises.',
  },
  'own-server': {
    title: 'The provider has no key',
    note: 'Lockholm encrypts the data before the provider receives it.',
  },
};

/**
 * Returns how many rows a cell of the comparison spans, or 0 if it belongs to the block above it. Equal cells
 * are merged, but only within a group: an exported key and a custom key store can get the same answer for
 * different reasons.
 */
export function rowSpanOf(ways: readonly EncryptionOption[], row: number, column: number): number {
  const texts = ways.map(({ Ratings }) => JSON.stringify(Ratings[column]));
  const startsBlock = ways.map(({ Id }, index) => Id in optionGroups || texts[index] !== texts[index - 1]);
  if (!startsBlock[row]) return 0;
  const end = startsBlock.indexOf(true, row + 1);
  return (end === -1 ? ways.length : end) - row;
}
