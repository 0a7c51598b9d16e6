/**
 * Converts the answers of `lockholm init` into the plan for a new server: its settings, its declarations for
 * the custody report, and the rules for its custodians, the approvers in multi-party approval. Nothing in
 * this file changes the machine.
 */
import { hostname } from 'node:os';
import { Document } from 'yaml';
import { messageOf } from '../../base/errors.ts';
import { assertDefined, FIRST_ACCOUNT } from '../../base/ids.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { processUser } from '../../base/processes/process-user.ts';
import { THIS } from '../../custody/names.ts';
import { hostNameOf } from '../../server/platform/api/bucket-host.ts';
import { loadSettings, type Settings } from '../../server/settings/settings.ts';
import { coveredActions, type Rules } from '../../verify/approvals/rules.ts';
import { parseRules } from '../../verify/approvals/rules-file.ts';
import { declareAnswers, jurisdictionsOf } from '../declarations/answers.ts';
import { DeclaredNames } from '../declarations/names.ts';
import { DeclarationsFile } from '../installation/declarations-file.ts';
import { type Layout, layoutFor } from '../installation/layout.ts';
import { setMachines } from '../installation/machine-settings.ts';
import { asUsageError } from '../installation/settings-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { chooseOnDemandBackupFolder } from './on-demand-backups.ts';
import { type Answers, machineQuestions, passedSettings, peopleIn, SEAL_NEEDS } from './questions.ts';
import { consoleSettings, planSignIn, type SignInPlan } from './sign-in.ts';

/** An installation on this machine: a server, or the kind of host that the setting `as` names. */
export interface Site {
  readonly layout: Layout;
  readonly settings: Settings;
}

/** The part of a plan that servers and hosts have in common. */
export interface MachinePlan extends Site {
  /** The content of the configuration file. */
  readonly settingsText: string;
  /** The path of the recovery folder, which is kept offline and has the copies that a restore needs. */
  readonly recovery: string;
  /** The custodians' approval rules, if the server has custodians. */
  readonly rules: Rules | undefined;
}

export interface Plan extends MachinePlan {
  readonly url: URL;
  readonly backup: string;
  /** What is needed to unseal the server at each start. */
  readonly sealNeeds: (typeof SEAL_NEEDS)[number];
  /** The ID of the company's own account, unless the company uses the first account. */
  readonly company: string | undefined;
  readonly signIn: SignInPlan | undefined;
}

/** Returns the plan for a new server. Throws Failure if the answers contradict each other. */
export function planServer(answers: Answers): Plan {
  const layout = layoutFor(answers.folder);
  const url = new URL(assertDefined(answers['public-url'], 'address'));
  if (answers.tls === 'off' && !('tls-cert' in answers))
    throw new Failure(
      'A server for real data needs TLS: leave out --tls off, or give --tls-cert.',
      EXIT_USAGE,
    );
  const ofMachine = machineQuestions.find(({ key }) => key in answers);
  if (ofMachine !== undefined)
    throw new Failure(`--${ofMachine.key} is not for a server: add --as.`, EXIT_USAGE);
  const [domain] = hostNameOf(url.origin);
  const { listen = listenFor(url), account = answers['sign-in-account'] } = answers;
  if (account !== (answers['sign-in-account'] ?? account))
    throw new Failure('Give --account or --sign-in-account, but not both.', EXIT_USAGE);
  const company = account === FIRST_ACCOUNT ? undefined : account;
  const opensConsole = 'sign-in' in answers && !('console-listen' in answers);
  // Choose no folder for on-demand backups if there are custodians. Such a backup needs no approval, and
  // keeps deleted keys for longer than custodians may have agreed.
  const snapshots =
    'custodians' in answers || 'store' in answers
      ? undefined
      : answers.backup && chooseOnDemandBackupFolder(answers.backup);
  const values: Answers = {
    listen,
    ...(company !== undefined && { 'sign-in-account': company }),
    ...(opensConsole && consoleSettings(url, listen, 'trusted-proxies' in answers)),
    'admin-listen': '127.0.0.1:9466',
    'anonymous-requests': '0',
    ...(domain !== undefined && { 's3-domain': domain }),
    ...(snapshots && { 'on-demand-backups': snapshots }),
    ...(!('tls-cert' in answers) && { tls: 'auto' }),
    ...answers,
  };
  const rows = passedSettings.filter(({ key }) => key in values);
  const document = new Document(Object.fromEntries(rows.map(({ key }) => [key, values[key]])));
  document.commentBefore =
    ' See docs/deployment/configuration.md, "Settings". After a change: lockholm serve --check';
  const file = new DeclarationsFile(layout.settings, document.toString({ lineWidth: 0 }));
  declareSetUp(file, answers, company);
  declareIssuer(file, answers);
  const flags = {
    ...Object.fromEntries(rows.map(({ name, key }) => [name, values[key]])),
    facts: JSON.stringify(file.facts),
  };
  const settings = asUsageError(() => loadSettings({ flags, env: {}, cwd: layout.folder }));
  setMachines(file, settings);
  return {
    layout,
    settings,
    url,
    settingsText: file.text,
    backup: assertDefined(settings.backup ?? undefined, 'backup'),
    recovery: assertDefined(settings.recoveryFolder ?? undefined, 'recovery folder'),
    sealNeeds: SEAL_NEEDS.find((each) => each === answers['seal-needs']) ?? 'nothing',
    company,
    signIn: planSignIn(settings, answers),
    rules: answers.custodians === undefined ? undefined : rulesOf(answers),
  };
}

/**
 * Returns the default of `listen`, which is all IPv4 and IPv6 addresses unless the URL is a loopback address.
 */
function listenFor({ hostname: host, port }: URL): string {
  return `${isLoopback(host.replace(/^\[|\]$/g, '')) ? host : '[::]'}:${port || 443}`;
}

/** Adds the declarations that `lockholm custody declare` would add with the same options. */
function declareSetUp(file: DeclarationsFile, answers: Answers, company: string | undefined): void {
  const { root, jurisdiction, provider, 'provider-jurisdiction': providerJurisdiction } = answers;
  const selfHosted = answers['self-hosted'] === 'yes' ? [FIRST_ACCOUNT, company ?? []].flat().join() : 'no';
  const sealService = answers['seal-needs'] === 'machine' ? 'yes' : undefined;
  declareAnswers(
    file,
    { root, jurisdiction, provider, providerJurisdiction, selfHosted, sealService },
    contextOf(answers),
  );
}

/** Declares who operates the identity provider, because that party can get a token for any user. */
export function declareIssuer(file: DeclarationsFile, answers: Answers): void {
  const { 'sign-in': url, 'sign-in-operator': operator = '', 'sign-in-jurisdiction': given } = answers;
  if (url === undefined) return;
  // The same company may also be the hosting provider, and must keep the jurisdictions declared for that.
  const jurisdictions = given && [given, ...jurisdictionsOf(operator, file.facts)].join();
  declareAnswers(
    file,
    { issuer: `${url}=${operator}`, jurisdiction: jurisdictions && `${url}=${jurisdictions}` },
    contextOf(answers),
  );
}

const contextOf = ({ store }: Answers) => ({
  // The nodes of a high-availability cluster share their declarations, so the declarations name `this`
  // instead of one machine.
  host: store === undefined ? hostname() : THIS,
  known: new DeclaredNames(),
  by: process.env.SUDO_USER ?? processUser(),
  at: new Date().toISOString().slice(0, 10),
});

/**
 * Returns the custodians' rules. Every action gets a rule, because an action without one is refused. Changing
 * the rules needs at least as many approvals as any other action.
 */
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
