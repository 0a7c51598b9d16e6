/** Turns the answers into settings, facts and rules. Nothing here writes. */
import { hostname } from 'node:os';
import { Document } from 'yaml';
import { messageOf } from '../../core/errors.ts';
import { assertDefined, FIRST_ACCOUNT } from '../../core/ids.ts';
import { isLoopback } from '../../core/loopback.ts';
import { processUser } from '../../core/process-user.ts';
import { OPERATOR } from '../../custody/facts.ts';
import { parseRules } from '../../operator/custodians/rules-file.ts';
import { coveredActions, type Rules } from '../../platform/service/custodians/rules.ts';
import { loadSettings, type Settings } from '../../settings/settings.ts';
import {
  lawReplacement,
  NOBODY,
  providerReplacement,
  rootReplacement,
  selfHostedReplacement,
} from '../custody/declared-answers.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { asUsageError } from '../settings-file.ts';
import { type Layout, layoutFor } from './layout.ts';
import { type Answers, lawsIn, listOf, passedSettings, peopleIn } from './questions.ts';

/** A server on this machine. */
export interface Site {
  readonly layout: Layout;
  readonly settings: Settings;
}

export interface Plan extends Site {
  readonly settingsText: string;
  readonly url: URL;
  readonly backup: string;
  readonly recovery: string;
  readonly rules: Rules | undefined;
}

/** Throws Failure if the answers contradict each other. */
export function planServer(answers: Answers): Plan {
  const layout = layoutFor(answers.folder);
  const url = new URL(assertDefined(answers['public-url'], 'address'));
  if (answers.tls === 'off' && !('tls-cert' in answers))
    throw new Failure(
      'A server for real data needs TLS: leave out --tls off, or give --tls-cert.',
      EXIT_USAGE,
    );
  const values: Answers = {
    listen: listenFor(url),
    'admin-listen': '127.0.0.1:9466',
    'anonymous-requests': '0',
    ...(!('tls-cert' in answers) && { tls: 'auto' }),
    ...answers,
  };
  const rows = passedSettings.filter(({ key }) => key in values);
  const facts = factsOf(answers);
  const flags = {
    ...Object.fromEntries(rows.map(({ name, key }) => [name, values[key]])),
    facts: JSON.stringify(facts),
  };
  const settings = asUsageError(() => loadSettings({ flags, env: {}, cwd: layout.folder }));
  const document = new Document(Object.fromEntries(rows.map(({ key }) => [key, values[key]])));
  document.set('facts', document.createNode(facts.map((fact) => document.createNode(fact, { flow: true }))));
  document.commentBefore =
    ' See docs/operate/operating.md, "Settings". After a change: lockholm serve --check';
  return {
    layout,
    settings,
    url,
    settingsText: document.toString({ lineWidth: 0 }),
    backup: assertDefined(settings.backup ?? undefined, 'backup'),
    recovery: assertDefined(settings.recoveryFolder ?? undefined, 'recovery folder'),
    rules: answers.custodians === undefined ? undefined : rulesOf(answers),
  };
}

function listenFor({ hostname: host, port }: URL): string {
  const every = host.startsWith('[') ? '[::]' : '0.0.0.0';
  return `${isLoopback(host.replace(/^\[|\]$/g, '')) ? host : every}:${port || 443}`;
}

function factsOf(answers: Answers): readonly object[] {
  // `custody declare` replaces the facts under a machine's name. Nodes share theirs, so they cannot name one.
  const host = answers.store === undefined ? hostname() : 'this';
  const { provider = NOBODY } = answers;
  const roots = listOf(answers.root);
  const declared = {
    'declared-by': process.env.SUDO_USER ?? processUser(),
    'declared-at': new Date().toISOString().slice(0, 10),
  };
  return [
    rootReplacement(roots, host),
    providerReplacement(provider, host, roots),
    selfHostedReplacement(answers['self-hosted'] === 'yes' ? [FIRST_ACCOUNT] : []),
    lawReplacement(OPERATOR, lawsIn(answers.law), []),
    lawReplacement(provider, lawsIn(answers['provider-law']), []),
  ].flatMap(({ facts }) => facts.map((fact) => ({ ...fact, ...declared })));
}

/** Every action gets a rule, since one without is closed. `rules` must need as much as any other. */
function rulesOf(answers: Answers): Rules {
  const withRoles = (list: string | undefined, ...roles: readonly string[]) =>
    peopleIn(list).map(({ name, sshKey }) => ({ name, roles, sshKey }));
  const quorum = { custodian: Number(answers.approvals) };
  const strictest = { ...quorum, ...(answers.counsel !== undefined && { counsel: 1 }) };
  const rules = {
    people: [
      ...withRoles(answers.custodians, 'custodian', 'reviewer'),
      ...withRoles(answers.counsel, 'counsel'),
    ],
    actions: {
      ...Object.fromEntries(Object.keys(coveredActions).map((action) => [action, quorum])),
      disclose: answers['legal-orders'] === 'yes' ? strictest : undefined,
      rules: strictest,
    },
    maxNoticeDelayDays: Number(answers['notice-delay-days'] ?? 0),
  };
  try {
    return parseRules(JSON.stringify(rules));
  } catch (error) {
    throw new Failure(`${messageOf(error)} Check --custodians and --approvals.`, EXIT_USAGE, error);
  }
}
