/**
 * Finds the missing declaration that could improve a custody answer. A declaration is the operator's
 * statement about something that the server cannot observe, such as who runs an identity provider.
 *
 * An undeclared party (a person, company or role) is assumed to be the worst case: external, and subject to
 * every jurisdiction. Advice that took this for a fact would tell a company to remove its own identity
 * provider, or that nothing can be done. So for each "open question" (a missing declaration), this file
 * defines the most favourable declaration that the operator could make. The key or bucket is evaluated again
 * with that declaration, as it would be after `lockholm custody declare`. If the custody answer improves, the
 * user is asked to make the declaration.
 *
 * No particular result is promised, because only the user knows what is true.
 */

import { parseAccountId } from '@lockholm/base/ids';
import { type Actor, jurisdictionOfGovernment } from '@lockholm/custody-rules/actors';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import type { Evaluation } from '@lockholm/custody-rules/evaluate-facts';
import { OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import { compareLevels } from '@lockholm/custody-rules/levels';
import { accountAliases, deviceName, OWNER, SEAL, TLS_ENDPOINT } from '@lockholm/custody-rules/names';
import { partyText } from '@lockholm/custody-rules/party-names';
import { canHaveJurisdiction } from '@lockholm/custody-rules/placeholders';
import { Collector } from '../../collect/index.ts';
import { devicesOf } from '../evidence/devices.ts';
import { collectEvidence } from '../evidence/evidence.ts';
import { DECLARE_TLS_ENDPOINT, declareCommand, declareJurisdiction } from '../model/declare-commands.ts';
import type { ReporterParts } from '../parts.ts';
import { LevelRater, withFacts } from '../rate/level-rater.ts';
import { sameActorIn } from '../rate/main-parties.ts';
import { optionNamed } from '../simulate/encryption-options.ts';
import type { AdviceRequest } from './simulator.ts';

type Item = { readonly fact: string } & Readonly<Record<string, string>>;

interface OpenQuestion {
  /** The worst case, as a clause. */
  readonly assumption: string;
  readonly command: string;
  readonly favourable: readonly Item[];
  /**
   * Whether the question is about who a party is. If there is also other advice, only such questions are
   * shown.
   */
  readonly isAboutParty?: true;
}

/** A declaration that could improve an answer. */
export interface MissingDeclaration extends Pick<OpenQuestion, 'assumption' | 'command'> {
  /** Whether the reader must ask the operator to make it. */
  readonly needsOperator: boolean;
}

export interface QuestionRequest extends AdviceRequest {
  readonly sources: ReporterParts;
  readonly collector: Collector;
}

/** The most questions to try. Each trial repeats the whole evaluation. */
const MAX_TRIALS = 10;

/**
 * Returns the missing declaration that could improve the actor's answer, if there is one.
 * `hasAdvice` is set if the answer has a next step that needs no declaration.
 */
export async function findOpenQuestion(
  request: QuestionRequest,
  hasAdvice: boolean,
): Promise<MissingDeclaration | undefined> {
  const { level, audience, people, found } = request;
  // If no jurisdiction is declared, the answer already says that it assumes the whole deployment.
  const isWorthAsking =
    people.each('jurisdiction').length > 0 && !audience.needsOperator && !optionNamed(found.name);
  if (level === 'no' || (hasAdvice && !isWorthAsking)) return undefined;
  let needed = openQuestions(request).filter(({ isAboutParty }) => isAboutParty || !hasAdvice);
  if (!(await improves(request, needed))) return undefined;
  // Drop questions from the start of the list while the rest still help. The first one left is the one to
  // ask.
  for (let trial = 0; trial < MAX_TRIALS && (await improves(request, needed.slice(1))); trial++)
    needed = needed.slice(1);
  const [first] = needed;
  return (
    first && { assumption: first.assumption, command: first.command, needsOperator: audience.needsOperator }
  );
}

async function improves(request: QuestionRequest, questions: readonly OpenQuestion[]): Promise<boolean> {
  if (questions.length === 0) return false;
  const { sources, machine, supposed, found, actors, level } = request;
  const by = { declaredBy: 'the question', declaredAt: toIsoTime(sources.now()) };
  const added = questions.flatMap(({ favourable }) => favourable);
  const declared = [...sources.declared, ...added.map(({ fact, ...about }) => ({ fact, about, ...by }))];
  const history = await sources.declarations();
  const latest = { event: '', host: machine.host, user: machine.user, ...history.at(-1) };
  const declarations = async () => [...history, { ...latest, from: sources.now(), facts: declared }];
  const later = { ...sources, declared, declarations };
  const collector = await Collector.open(later, true, request.collector.callers.reach);
  const collected = await collectEvidence(later, collector, found);
  await request.pause();
  const levelRater = new LevelRater(
    withFacts(collected, (facts) => [...facts, ...supposed]),
    found.subject,
  );
  const { standing } = levelRater.placeWorst(
    actors.map((actor) => sameActorIn(levelRater.evaluation, actor)),
    request.question,
  );
  return compareLevels(standing.level, level) > 0;
}

/**
 * Returns all open questions. If either of two questions would improve the answer, the question that comes
 * later in this list is asked.
 */
const openQuestions = (request: QuestionRequest): readonly OpenQuestion[] => [
  ...aboutSafeguards(request),
  ...aboutOwnership(request),
  ...aboutJurisdictions(request),
  ...aboutMachines(request),
  ...aboutProxy(request),
  ...aboutAccounts(request),
];

/** Returns a jurisdiction outside the government's reach: Antarctica, or else Bouvet Island. */
const jurisdictionBeyond = (government: Actor): string =>
  jurisdictionOfGovernment(government.id) === 'AQ' ? 'BV' : 'AQ';

function aboutJurisdictions({
  actors,
  levelRater: { evaluation },
  people,
}: QuestionRequest): readonly OpenQuestion[] {
  const government = actors.find(({ kind }) => kind === 'authority');
  if (government === undefined) return [];
  const withJurisdiction = new Set(evaluation.world.each('jurisdiction').map(({ party }) => party));
  const hasGroupJurisdiction = (group: string) =>
    people.each('jurisdiction').some(({ party }) => party === group);
  // One declaration covers a whole group. The hosting company is declared with its machine.
  const groupOf = (party: string) => {
    const isOperators = people.worksForOperator(party) || evaluation.parties.kind(party) === 'approver';
    if (isOperators && !hasGroupJurisdiction(OPERATOR)) return OPERATOR;
    return evaluation.parties.owner(party) === TENANT && !hasGroupJurisdiction(OWNER) && !isOperators
      ? OWNER
      : party;
  };
  const withoutJurisdiction = government.parties.filter(
    (party) => !withJurisdiction.has(party) && canHaveJurisdiction(party) && party !== 'host-provider',
  );
  return [...new Set(withoutJurisdiction.map(groupOf))].map((party) => ({
    assumption: `every jurisdiction applies to ${party === OWNER ? 'you' : party === OPERATOR ? 'the operator' : partyText(party)}`,
    command: party === OPERATOR ? declareCommand('--jurisdiction', 'COUNTRY') : declareJurisdiction(party),
    favourable: [{ fact: 'jurisdiction', party, jurisdiction: jurisdictionBeyond(government) }],
    isAboutParty: true,
  }));
}

/**
 * Returns the machines whose hosting company is only assumed, or would be once a jurisdiction is declared.
 */
const undeclaredHosts = ({ world }: Evaluation): readonly string[] =>
  [...new Set(world.each('proc').flatMap(({ host }) => host ?? []))].filter(
    (host) => !world.each('provider').some((fact) => fact.host === host && fact.basis.basis !== 'assumed'),
  );

function aboutMachines({ levelRater: { evaluation }, people }: QuestionRequest): readonly OpenQuestion[] {
  return undeclaredHosts(evaluation).map((host) => {
    const roots = people.each('root').flatMap((fact) => (fact.host === host ? fact.party : []));
    return {
      assumption: `the machine “${host}” is rented from, or housed by, a company that is subject to every jurisdiction`,
      command: declareCommand('--machine', host, '--provider', 'NAME'),
      favourable: (roots.length > 0 ? roots : ['root']).map((party) => ({ fact: 'provider', party, host })),
      isAboutParty: true,
    };
  });
}

const aboutProxy = ({ machine, people }: QuestionRequest): readonly OpenQuestion[] =>
  machine.hasRemoteProxy && !people.isDeclared(TLS_ENDPOINT)
    ? [
        {
          assumption:
            'the proxy in trusted-proxies is run by a company that is subject to every jurisdiction',
          command: DECLARE_TLS_ENDPOINT,
          favourable: [{ fact: 'party', party: TLS_ENDPOINT, kind: TLS_ENDPOINT, owner: OPERATOR }],
          isAboutParty: true,
        },
      ]
    : [];

/**
 * Returns the question whether an account is the operator's own. `--self-hosted` replaces the list of such
 * accounts, so the command repeats the existing ones.
 */
function ownAccountQuestion({ people }: QuestionRequest, account: string, assumption: string): OpenQuestion {
  const all = [...people.each('selfhosted').map((fact) => fact.account), account];
  const command = declareCommand('--self-hosted', all.join());
  return { assumption, command, favourable: [{ fact: 'selfhosted', account }] };
}

const aboutOwnership = (request: QuestionRequest): readonly OpenQuestion[] =>
  request.audience.setUp.RunBy === 'provider' && request.sources.viewer === undefined
    ? [ownAccountQuestion(request, request.found.account, 'this account belongs to a customer')]
    : [];

/**
 * Returns the questions whether other accounts with access belong to the owner. Declared accounts are
 * skipped, because their owner is known.
 */
function aboutAccounts(request: QuestionRequest): readonly OpenQuestion[] {
  const { audience, actors, collector, levelRater } = request;
  if (audience.setUp.RunBy !== 'you') return [];
  const parties = new Set(actors.flatMap((actor) => actor.parties));
  return collector.callers.reach.registered
    .filter((origin) => parseAccountId(origin) !== undefined)
    .filter((id) =>
      accountAliases(id).some(
        (name) => parties.has(name) && levelRater.evaluation.parties.owner(name) !== TENANT,
      ),
    )
    .filter((id) => !request.people.named.includes(collector.callers.partyOf(id)))
    .map((id) => ({ ...ownAccountQuestion(request, id, `account ${id} is not yours`), isAboutParty: true }));
}

/** Returns the questions about protections that the server cannot see. */
function aboutSafeguards({
  people,
  collected,
  machine,
  levelRater,
}: QuestionRequest): readonly OpenQuestion[] {
  const { world } = levelRater.evaluation;
  const ask = (assumption: string, option: readonly string[], ...favourable: readonly Item[]) => ({
    assumption,
    command: declareCommand(...option),
    favourable,
  });
  const staff = people.of('staff');
  const isUnconfined = staff.some((party) => people.serversUser.includes(party));
  const hasProgram = machine.seal.slots?.some((slot) => slot.startsWith('command')) === true;
  const strong = world.each('strong').map(({ secret }) => secret);
  return [
    ...(isUnconfined
      ? [
          ask(
            'staff can act as the server’s user',
            ['--confined', staff.join()],
            ...staff.map((party) => ({ fact: 'confined', party })),
          ),
        ]
      : []),
    ...(hasProgram && people.each('remote').length === 0
      ? [
          ask('the seal’s program also works on a stolen server', ['--seal-service', 'yes'], {
            fact: 'remote',
            secret: SEAL,
          }),
        ]
      : []),
    ...world
      .each('passphrase')
      .filter(({ secret }) => !strong.includes(secret))
      .map(({ secret }) => ask(`${secret} can be guessed`, ['--strong', secret], { fact: 'strong', secret })),
    ...devicesOf(collected)
      .filter(({ isHardware }) => !isHardware)
      .map(({ name, host, declareHardware }) => ({
        assumption: `the device ${name} is software`,
        command: declareHardware,
        favourable: [
          { fact: 'hardware', place: deviceName(name), host: host ?? machine.host, party: TENANT },
        ],
      })),
  ];
}
