/**
 * Converts the answers of `lockholm custody declare` and `lockholm init` into facts for the custody report.
 * See docs/audit/custody-report.md, "Declare your deployment".
 *
 * The server cannot detect who administers its machine, or in which jurisdictions, so the operator declares
 * that. If answers were only added, a correction would leave the wrong facts in the report. So each option
 * has a function, a `Topic`, that returns both the new facts and patterns for the old facts that they
 * replace.
 *
 * A *fact* is one declared statement, and a *party* is a person or company that facts refer to.
 */
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { listOf } from '@lockholm/base/text/comma-list';
import { isAttacker, OPERATOR, partyKinds, TENANT } from '@lockholm/custody-rules/facts';
import {
  type Jurisdiction,
  OWN_PREMISES,
  parseJurisdiction,
  UNKNOWN_JURISDICTION,
  unknownJurisdiction,
} from '@lockholm/custody-rules/jurisdictions';
import {
  API_PROCESS,
  DATABASE,
  deviceName,
  ENGINE,
  IDENTITY_PROVIDER,
  issuerParty,
  SEAL,
  SEAL_FILE,
  THIS,
  TLS_ENDPOINT,
} from '@lockholm/custody-rules/names';
import {
  DeclarationsFile,
  type DeclaredBy,
  type DeclaredItem,
  type Replacement,
} from '../installation/declarations-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { companyBehind } from './hosted-identity-providers.ts';
import { DeclaredNames, issuerNamed, OURSELVES } from './names.ts';
import { offSiteBackup, offSiteSince } from './off-site-backup.ts';

/** The answer to `--seal` which means that the seal file stays in the server's machine. */
export const IN_MACHINE = 'here';

/** The answers as they were typed. An absent or empty answer leaves the declared facts unchanged. */
export type Answers = { readonly [Name in keyof typeof topics]?: string | readonly string[] | undefined };

interface Context extends DeclaredBy {
  /** The machine that the answers are about. */
  readonly host: string;
  /** The names of the accounts and parties that exist. */
  readonly known: DeclaredNames;
  /** What is declared so far, including the earlier answers of this call. */
  readonly facts: readonly DeclaredItem[];
}

/** Converts one answer. Throws Failure if it is invalid. */
type Topic = (answer: string, context: Context) => Replacement;

/** Applies the answers to a configuration file in memory. Throws Failure if one is invalid. */
export function declareAnswers(
  file: DeclarationsFile,
  answers: Answers,
  about: Omit<Context, 'facts'>,
): void {
  for (const [name, topic] of Object.entries(topics))
    for (const answer of [answers[name as keyof Answers] ?? []].flat())
      if (answer.trim() !== '') file.replace(topic(answer.trim(), { ...about, facts: file.facts }), about);
}

/** Throws Failure if the answers are invalid for a new server. It declares nothing. */
export const tryDeclaring = (answers: Answers): void =>
  declareAnswers(new DeclarationsFile('', undefined), answers, {
    host: THIS,
    known: new DeclaredNames(),
    by: '',
    at: '',
  });

const usage = (text: string): Failure => new Failure(text, EXIT_USAGE);
/** Returns the fact that declares a party, its role (`kind`), and the organization that it belongs to. */
const party = (name: string, kind: string, owner: string) => ({ fact: 'party', party: name, kind, owner });

/** Parses a comma-separated list of jurisdictions. Throws Failure for an unknown one. */
export const jurisdictionsIn = (text: string | undefined): readonly Jurisdiction[] => [
  ...new Set(
    listOf(text).map((name) => {
      const jurisdiction = parseJurisdiction(name);
      if (jurisdiction === undefined) throw usage(`${unknownJurisdiction(name)}.`);
      return jurisdiction;
    }),
  ),
];

/** Splits `LEFT=RIGHT`. `form` is the expected form, for the error message. */
function pairOf(text: string, form: string): readonly [string, string] {
  // The right side may be a list, whose quoted items can contain an equals sign.
  const at = text.replace(/"[^"]*"/g, (quoted) => ' '.repeat(quoted.length)).lastIndexOf('=');
  const left = text.slice(0, Math.max(at, 0)).trim();
  const right = text.slice(at + 1).trim();
  if (left === '' || right === '') throw usage(`${JSON.stringify(text)} is not of the form ${form}.`);
  return [left, right];
}

function isYes(answer: string, option: string): boolean {
  if (answer !== 'yes' && answer !== 'no') throw usage(`${option} takes yes or no.`);
  return answer === 'yes';
}

/** A machine, with everything that is declared so far. */
type DeclaredMachine = Pick<Context, 'facts' | 'host' | 'known'>;

/** Returns the patterns for a fact about a machine under any of its names. A new answer replaces them all. */
const onHost = (fact: string, { host, known }: DeclaredMachine) =>
  known.namesOfHost(host).map((name) => ({ fact, host: name }));

/** Returns the parties that are declared as the administrators or the provider of a machine. */
export const partiesOn = (
  fact: 'root' | 'provider',
  { facts, host, known }: DeclaredMachine,
): readonly string[] =>
  facts.flatMap((each) =>
    each.fact === fact && known.namesOfHost(host).includes(each.host ?? '') ? (each.party ?? []) : [],
  );

/** Returns the declared administrators of the machine or, if there are none, the report's placeholder. */
function administrators(context: DeclaredMachine): readonly string[] {
  const declared = partiesOn('root', context);
  return declared.length === 0 ? ['root'] : declared;
}

/**
 * Returns the machine's hosting providers. For hardware that the operator owns, the administrators are
 * recorded as the providers, and are omitted here.
 */
export const companiesOn = (context: DeclaredMachine): readonly string[] =>
  partiesOn('provider', context).filter((name) => !['root', ...administrators(context)].includes(name));

/** Returns the jurisdictions that are declared for a party. */
export const jurisdictionsOf = (name: string, facts: readonly DeclaredItem[]): readonly string[] =>
  facts.flatMap((fact) =>
    fact.fact === 'jurisdiction' && fact.party === name ? (fact.jurisdiction ?? []) : [],
  );

/** Returns the default answer to `--self-hosted`. A server that accepts legal orders has customers. */
export const defaultSelfHosted = (allowsOrders: boolean): 'yes' | 'no' => (allowsOrders ? 'no' : 'yes');

/** Declares which accounts belong to the operator itself. */
const selfHosted: Topic = (answer, { known }) => {
  const isNobodys = answer === 'no' || answer === OWN_PREMISES;
  const accounts = answer === 'yes' ? [FIRST_ACCOUNT] : listOf(answer);
  return {
    instead: [{ fact: 'selfhosted' }, { fact: 'hosted' }],
    // "No" is recorded too, so that a later "yes" does not count as the first answer.
    facts: isNobodys
      ? [{ fact: 'hosted' }]
      : accounts.map((name) => ({
          fact: 'selfhosted',
          account: known.accountId(name, 'Answer yes or no, or list your own accounts. '),
        })),
  };
};

/**
 * Declares who has root access. A name is a tenant if it names an account, and otherwise the operator's
 * staff.
 */
const root: Topic = (answer, context) => {
  const { host, known, facts } = context;
  const names = listOf(answer);
  const tenants = names.filter((name) => known.isTenant(name, facts));
  // For owned hardware, the administrators are also recorded as its providers, so replace those facts too.
  const isOwn = partiesOn('provider', context).length > 0 && companiesOn(context).length === 0;
  return {
    instead: [
      ...onHost('root', context),
      ...(isOwn ? onHost('provider', context) : []),
      ...tenants.map((name) => party(name, 'root', OPERATOR)),
    ],
    facts: names.flatMap((name) => [
      tenants.includes(name) ? party(name, TENANT, TENANT) : party(name, 'root', OPERATOR),
      { fact: 'root', party: name, host },
      ...(isOwn ? [{ fact: 'provider', party: name, host }] : []),
    ]),
  };
};

/** Declares the machine's hosting provider. */
const provider: Topic = (name, context) => {
  const { host, known, facts } = context;
  // Remove a former provider that has no other role. If it stayed, it would make every government's answer
  // "Not known".
  const isLeftOver = (company: string) =>
    company !== name &&
    facts.every(
      (each) =>
        each.party !== company ||
        ['party', 'jurisdiction'].includes(each.fact ?? '') ||
        (each.fact === 'provider' && known.namesOfHost(host).includes(each.host ?? '')),
    );
  const leftOver = companiesOn(context).filter(isLeftOver);
  return {
    instead: [...onHost('provider', context), ...leftOver.map((company) => ({ party: company }))],
    facts:
      name === OWN_PREMISES
        ? administrators(context).map((owner) => ({ fact: 'provider', party: owner, host }))
        : [party(name, 'host-provider', name), { fact: 'provider', party: name, host }],
  };
};

/** Declares the hosting provider's jurisdictions. */
const providerJurisdiction: Topic = (answer, context) => {
  const companies = companiesOn(context);
  if (companies.length === 0) throw usage('--provider-jurisdiction needs --provider with a name.');
  return underJurisdictions(companies, answer);
};

/**
 * Declares who runs an identity provider. If the operator runs it, the identity provider is declared as a
 * party of the operator, named after the issuer.
 */
const issuer: Topic = (answer, { known, facts }) => {
  const [url, given] = pairOf(answer, 'URL=NAME');
  const name = issuerNamed(url) ?? issuerNamed(`https://${url}`) ?? url;
  if (given !== OURSELVES && [OURSELVES, OPERATOR, OWN_PREMISES].includes(given.toLowerCase()))
    throw usage(
      `--issuer takes who runs it: a company, or ${OURSELVES}. For its jurisdiction, add --jurisdiction ${url}=COUNTRY.`,
    );
  const company = companyBehind(name);
  if (given === OURSELVES && company !== undefined)
    throw usage(`${name} is run by ${company}, which can sign in as any of its users. Give that name.`);
  const runner =
    given === OURSELVES
      ? party(issuerParty(name), IDENTITY_PROVIDER, OPERATOR)
      : known.isTenant(given, facts)
        ? party(given, TENANT, TENANT)
        : party(given, IDENTITY_PROVIDER, given);
  const isAboutIssuer = (fact: DeclaredItem) => fact.fact === 'issuer' && fact.issuer === name;
  const hasOtherPart = (fact: DeclaredItem) =>
    fact.fact === 'party'
      ? fact.kind !== IDENTITY_PROVIDER
      : fact.fact !== 'jurisdiction' && !isAboutIssuer(fact);
  const leftOver = [issuerParty(name), ...facts.filter(isAboutIssuer).map((fact) => fact.party ?? '')].filter(
    (each) => each !== runner.party && !facts.some((fact) => fact.party === each && hasOtherPart(fact)),
  );
  return {
    instead: [{ fact: 'issuer', issuer: name }, ...leftOver.map((each) => ({ party: each }))],
    facts: [runner, { fact: 'issuer', party: runner.party, issuer: name }],
  };
};

/** Replaces the jurisdictions of parties. The answer `unknown` removes them. */
const underJurisdictions = (names: readonly string[], answer: string): Replacement => ({
  instead: names.map((name) => ({ fact: 'jurisdiction', party: name })),
  facts: names.flatMap((name) =>
    jurisdictionsIn(answer === UNKNOWN_JURISDICTION ? '' : answer).map((jurisdiction) => ({
      fact: 'jurisdiction',
      party: name,
      jurisdiction,
    })),
  ),
});

/**
 * Declares a party's jurisdictions, or the operator's if no name is given. A name can also mean a group of
 * parties, such as the operator's side. A member's own jurisdiction overrides that of its group.
 */
const jurisdiction: Topic = (answer, { known, facts }) => {
  const [given, jurisdictions] = answer.includes('=') ? pairOf(answer, 'NAME=COUNTRY') : [OPERATOR, answer];
  const name = known.party(given, facts);
  const isCompany = facts.some((each) => each.fact === 'party' && each.party === name && each.owner === name);
  const isMember = (): boolean => name !== OPERATOR && !isCompany && !known.isTenant(given, facts);
  // A member without a list has that of its group, so `unknown` would understate who can compel it.
  if (jurisdictions === UNKNOWN_JURISDICTION && isMember())
    throw usage(
      `Without a list, ${given} would be under the jurisdictions of its group. Name every country that may apply.`,
    );
  return underJurisdictions([name], jurisdictions);
};

/** The roles on the data owner's side. */
const tenantRoles: readonly string[] = ['tenant', 'root-credential', 'hsm-administrator', 'crypto-user'];

/** The roles that `--role` accepts. */
const roles = partyKinds.filter((kind) => !isAttacker(kind) && kind !== 'former-administrator');

/** Declares the role of a person or company. */
const role: Topic = (answer) => {
  const [name, kind] = pairOf(answer, 'NAME=ROLE');
  if (!roles.some((each) => each === kind)) throw usage(`A role is one of ${roles.join(', ')}.`);
  // The operator's own proxy is recorded under the name of its role, because `us` would read as a country.
  if (kind === TLS_ENDPOINT && name === OURSELVES)
    return { instead: [], facts: [party(kind, kind, OPERATOR)] };
  const isExternalPrincipal =
    kind.endsWith('-provider') || ['other-account', 'network', TLS_ENDPOINT].includes(kind);
  const owner = tenantRoles.includes(kind) ? TENANT : isExternalPrincipal ? name : OPERATOR;
  return { instead: [{ fact: 'party', party: name }], facts: [party(name, kind, owner)] };
};

/** Declares who has removed the seal file from the machine and keeps it. */
const seal: Topic = (holder, { at }) => ({
  instead: [
    { fact: 'holder', secret: SEAL },
    { fact: 'place', place: SEAL_FILE },
  ],
  facts:
    holder === IN_MACHINE
      ? []
      : [
          party(holder, 'seal-holder', OPERATOR),
          { fact: 'holder', party: holder, secret: SEAL },
          { fact: 'place', place: SEAL_FILE, kind: 'seal', until: at },
        ],
});

/** Declares that unsealing depends on another machine, which would refuse a stolen server. */
const sealService: Topic = (answer) => {
  const fact = { fact: 'remote', secret: SEAL };
  return { instead: [fact], facts: isYes(answer, '--seal-service') ? [fact] : [] };
};

/** Declares who holds a secret. */
const holder: Topic = (answer) => {
  const [secret, names] = pairOf(answer, 'SECRET=NAMES');
  return {
    instead: [{ fact: 'holder', secret }],
    facts: listOf(names).map((name) => ({ fact: 'holder', party: name, secret })),
  };
};

/** Declares the staff who can run only the `lockholm` command. */
const confined: Topic = (answer, { known, facts }) => ({
  instead: [{ fact: 'confined' }],
  facts: listOf(answer === OWN_PREMISES ? '' : answer).map((name) => ({
    fact: 'confined',
    party: known.party(name, facts),
  })),
});

/** Declares who chooses the releases that are installed. */
const releases: Topic = (answer) => ({
  instead: [API_PROCESS, ENGINE].map((process) => ({ fact: 'chooses', process })),
  facts: listOf(answer).flatMap((name) => [
    party(name, 'build', OPERATOR),
    ...[API_PROCESS, ENGINE].map((process) => ({ fact: 'chooses', party: name, process, mode: 'auto' })),
  ]),
});

/** Declares that a proxy on the machine terminates TLS for all external requests. */
const tlsProxy: Topic = (answer) => {
  const fact = { fact: 'tls', process: API_PROCESS };
  return { instead: [fact], facts: isYes(answer, '--tls-proxy') ? [fact] : [] };
};

/** Declares who has the only copy of some key material outside the server. */
const onlyCopy: Topic = (answer) => {
  const [material, name] = pairOf(answer, 'KEY=NAME');
  return { instead: [{ fact: 'sole', material }], facts: [{ fact: 'sole', party: name, material }] };
};

/** Declares that a PIN or passphrase cannot be guessed. */
const strong: Topic = (secret) => ({ instead: [], facts: [{ fact: 'strong', secret }] });

/** Declares that a PKCS#11 token is a hardware HSM, and who holds or can create its backups. */
const hardware: Topic = (answer, context) => {
  const { host, known, facts } = context;
  const [device, names] = pairOf(answer, 'DEVICE=NAMES');
  if (names === OWN_PREMISES)
    throw usage('--hardware needs whoever could make a backup of the device, such as its security officer.');
  const place = deviceName(device);
  return {
    instead: onHost('hardware', context).map((fact) => ({ ...fact, place })),
    facts: listOf(names === 'no' ? '' : names).flatMap((name) => [
      ...(known.isTenant(name, facts) ? [party(name, TENANT, TENANT)] : []),
      { fact: 'hardware', place, host, party: name },
    ]),
  };
};

/** Declares for how many days PostgreSQL and its backups keep a deleted row. */
const databaseDays: Topic = (days) => {
  if (!/^[1-9][0-9]{0,3}$/.test(days)) throw usage('--database-days takes a number from 1 to 9999.');
  const fact = { fact: 'retention', place: DATABASE };
  return { instead: [fact], facts: [{ ...fact, days }] };
};

/**
 * The topics in the order in which they are applied, so that an answer can name a party from an earlier
 * answer.
 */
const topics = {
  selfHosted,
  role,
  root,
  provider,
  providerJurisdiction,
  issuer,
  seal,
  sealService,
  holder,
  releases,
  confined,
  tlsProxy,
  onlyCopy,
  strong,
  hardware,
  databaseDays,
  offSiteBackup,
  offSiteSince,
  jurisdiction,
};

/** Returns the names of the answers that are given. */
export const answered = (answers: Answers): readonly (keyof Answers)[] =>
  (Object.keys(topics) as (keyof Answers)[]).filter((name) => [answers[name] ?? []].flat().length > 0);
