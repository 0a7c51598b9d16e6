/**
 * The vocabulary of the custody report: facts, each with its basis. They are the only input of the rules, so a file of
 * facts gives the same verdicts without a server. docs/reference/custody.md explains each fact.
 */

type Field =
  | 'text'
  /** If the field is absent, the worst case is assumed: see defaults.ts. */
  | 'text?'
  | 'count'
  /** ISO 8601. */
  | 'time?'
  | 'texts'
  | readonly string[];

/** The fields of each fact, in the order of its arguments. */
export const vocabulary = {
  party: { party: 'text', kind: 'text', owner: 'text' },
  law: { party: 'text', law: 'text' },
  /** The owners of this account run the server themselves. */
  selfhosted: { account: 'text' },
  root: { party: 'text', host: 'text' },
  provider: { party: 'text', host: 'text' },
  sealedmem: { host: 'text' },
  account: { party: 'text', user: 'text' },
  /** The party reaches only the operator's socket, and cannot act as the server's user: docs/operate/staff.md. */
  confined: { party: 'text' },
  net: { party: 'text', process: 'text' },
  /** Every party can connect to the process. */
  reachable: { process: 'text' },
  /** It cannot be shown that the party is unable to read: see `Doubt` in doubts.ts. */
  unproven: { party: 'text', because: 'text', settle: 'text' },
  /** The party has received content of the subject under a legal order. */
  disclosed: { party: 'text', order: 'text' },
  keeper: { party: 'text', secret: 'text' },
  share: { party: 'text', secret: 'text' },
  quorum: { secret: 'text', k: 'count' },
  approve: { act: ['use'], group: 'texts', k: 'count', key: 'text?' },
  sole: { party: 'text', material: 'text' },
  proc: { process: 'text', role: 'text', host: 'text?', user: 'text?', state: ['run', 'locked', 'stop'] },
  /** A party that has the secret and can reach the process can unlock it. */
  unlocks: { secret: 'text', process: 'text' },
  mem: { process: 'text', secret: 'text' },
  live: { process: 'text', key: 'text' },
  passes: { process: 'text', key: 'text' },
  accepts: { process: 'text', credential: 'text', key: 'text', for: ['use', 'wrap'] },
  chooses: { party: 'text', process: 'text', mode: ['auto', 'tenant'] },
  place: { place: 'text', kind: 'text', host: 'text?', until: 'time?' },
  reader: { party: 'text', place: 'text' },
  /** The secret is a credential with which anybody can read the place. */
  opens: { secret: 'text', place: 'text' },
  /** No copy of a row is left in the place this many days after its deletion. */
  retention: { place: 'text', days: 'count' },
  stored: { secret: 'text', place: 'text', under: 'text' },
  material: { key: 'text', material: 'text' },
  object: { object: 'text', material: 'text' },
  came: { material: 'text', from: ['inside', 'receipt', 'outside'] },
  destroyed: { secret: 'text', place: 'text', entry: 'text' },
  ever: { material: 'text', party: 'text', from: 'time?', to: 'time?' },
  handed: { key: 'text', principal: 'text', n: 'count' },
  /** Whether a process lets its callers wrap the material out. */
  extractable: { process: 'text', material: 'text', answer: ['yes', 'no'] },
  /** The secret is a passphrase. */
  passphrase: { secret: 'text' },
  /** The passphrase withstands offline guessing. */
  strong: { secret: 'text' },
  /** The programs that yield the secret need another machine, which refuses a stolen one. */
  remote: { secret: 'text' },
  /** Calls are encrypted all the way to the process. */
  tls: { process: 'text' },
} as const satisfies Readonly<Record<string, Readonly<Record<string, Field>>>>;

export type FactName = keyof typeof vocabulary;

/** The reason to believe a fact. */
export type Basis =
  | { readonly basis: 'enforced'; readonly by: string; readonly on: string }
  | { readonly basis: 'recorded'; readonly in: 'journal' | 'lineage' | 'store'; readonly entry?: string }
  | { readonly basis: 'declared'; readonly by: string; readonly at: string }
  | { readonly basis: 'vendor'; readonly vendor: string; readonly statement: string }
  | { readonly basis: 'assumed'; readonly because: string };

type ValueOf<F> = F extends 'count'
  ? number
  : F extends 'texts'
    ? readonly string[]
    : F extends readonly (infer Word)[]
      ? Word
      : string;
type Optional<Fields> = { [K in keyof Fields]: Fields[K] extends `${string}?` ? K : never }[keyof Fields];
type Arguments<Fields> = { readonly [K in Exclude<keyof Fields, Optional<Fields>>]: ValueOf<Fields[K]> } & {
  readonly [K in Optional<Fields>]?: string;
};

export type FactOf<Name extends FactName> = { readonly fact: Name } & Arguments<(typeof vocabulary)[Name]> & {
    readonly basis: Basis;
  };
export type Fact = { [Name in FactName]: FactOf<Name> }[FactName];

/** A fact before its basis is attached. */
export type FactWithoutBasis = { [Name in FactName]: Omit<FactOf<Name>, 'basis'> }[FactName];

/** The value of `under` for a secret that is stored in plaintext. */
export const CLEAR = 'clear';

/** The kinds of party that have a special meaning in the report. Any other party is shown by its name only. */
export const partyKinds = [
  'staff',
  'service-account',
  'root',
  'keeper',
  'approver',
  'host-provider',
  'database-provider',
  'backup-provider',
  'bucket-provider',
  'xks-provider',
  'tls-endpoint',
  'build',
  'network',
  'tenant',
  'hsm-administrator',
  'crypto-user',
  'root-credential',
  'credential',
  'other-account',
  'former-administrator',
  'thief-of-disk',
  'thief-of-backup',
  'thief-of-running-machine',
] as const;
export type PartyKind = (typeof partyKinds)[number];

/** The owners that have a special meaning in the rules. */
export const OPERATOR = 'operator';
export const TENANT = 'tenant';

export interface Facts {
  /** The time at which the facts were true, in ISO 8601 with an offset. */
  readonly at: string;
  readonly facts: readonly Fact[];
}

/** Returns the facts of one kind, with their type narrowed. */
export const factsOfKind = <Name extends FactName>(
  facts: readonly Fact[],
  name: Name,
): readonly FactOf<Name>[] => facts.filter(({ fact }) => fact === name) as unknown as readonly FactOf<Name>[];

/** Formats a fact in the notation of the rules, such as `root(root, host)`. */
export function factText({ basis: _, fact, ...about }: Fact): string {
  const values: Readonly<Record<string, unknown>> = about;
  const words = Object.keys(vocabulary[fact]).map((field) => {
    const value = values[field];
    return Array.isArray(value) ? `[${value.join(', ')}]` : value === undefined ? '-' : String(value);
  });
  return `${fact}(${words.join(', ')})`;
}

/** Describes the basis of a fact for display. */
export function basisText(basis: Basis): string {
  switch (basis.basis) {
    case 'enforced':
      return `enforced by ${basis.by} on ${basis.on}`;
    case 'recorded':
      return `recorded in the ${basis.in === 'journal' ? 'audit log' : basis.in}${basis.entry ? `, entry ${basis.entry}` : ''}`;
    case 'declared':
      return `declared by ${basis.by}, ${basis.at}`;
    case 'vendor':
      return `stated by ${basis.vendor}: ${basis.statement}`;
    case 'assumed':
      return `assumed: ${basis.because}`;
  }
}

/** A party that both lists describe keeps its description in the first. */
export function withNewParties(facts: readonly Fact[], more: readonly Fact[]): readonly Fact[] {
  const parties = new Set(factsOfKind(facts, 'party').map(({ party }) => party));
  const isNew = (fact: Fact) =>
    fact.fact !== 'party' || (!parties.has(fact.party) && parties.add(fact.party));
  return [...facts, ...more.filter(isNew)];
}

/** Removes duplicates, which arise when several keys share an account, a cluster or a material. */
export const distinctFacts = (facts: readonly Fact[]): readonly Fact[] => [
  ...new Map(facts.map((fact) => [JSON.stringify({ ...fact, basis: null }), fact])).values(),
];
