/**
 * `lockholm custody declare`: records the facts that the custody report needs but the server cannot detect,
 * such as who hosts and administers the machine, and in which jurisdiction. The operator's answers are
 * written to the configuration file, and a tenant's answers are sent to the API.
 */

import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { processUser } from '@lockholm/base/processes/process-user';
import { listOf } from '@lockholm/base/text/comma-list';
import { OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import {
  COMPANY_COUNTRIES,
  hostingQuestion,
  OWN_PREMISES,
  YOUR_COUNTRIES,
} from '@lockholm/custody-rules/jurisdictions';
import { OWNER } from '@lockholm/custody-rules/names';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import { loadSettings } from '@lockholm/settings/settings';
import { type Command, Option } from 'commander';
import { addProfileOptions } from '../../client/api-profile.ts';
import { commandLine } from '../../client/command-line.ts';
import { actsAsTenant } from '../../client/custody-connection.ts';
import { findFileToChange } from '../../client/file-to-change.ts';
import { callOperator, callOperatorIfRunning, OperatorFailure } from '../../client/operator-client.ts';
import {
  type Answers,
  answered,
  companiesOn,
  declareAnswers,
  defaultSelfHosted,
  IN_MACHINE,
  jurisdictionsOf,
  partiesOn,
} from '../../declarations/answers.ts';
import { DeclaredNames, OURSELVES, UnknownParty } from '../../declarations/names.ts';
import { DeclarationsFile, type DeclaredItem } from '../../installation/declarations-file.ts';
import {
  asUsageError,
  findFileBeside,
  findSettingsFile,
  isSameFile,
} from '../../installation/settings-file.ts';
import { kindOfFile } from '../../installation/this-machine.ts';
import { addServerOptions, recordDataFolder } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { ask, requireTerminal, type Terminal, terminal } from '../../terminal/prompt.ts';
import { declareAsTenant, JURISDICTION_QUESTION } from './declare-tenant.ts';

const SELF_HOSTED_QUESTION = `Account ${FIRST_ACCOUNT} was created with the server. Is it for your own data, and not a customer’s? yes or no`;

const OWN_ACCOUNTS_QUESTION = 'Which accounts are for your own data, and not a customer’s? A list, or no';

const repeated = (value: string, before: readonly string[] = []) => [...before, value];

const defineCommand = (custody: Command) =>
  addServerOptions(
    addProfileOptions(
      custody
        .command('declare')
        .summary('Declare who operates and hosts the server, and in which jurisdictions')
        .description(
          'Declare who operates and hosts the server, and in which jurisdictions. The custody report relies on these facts, because the server cannot detect them.',
        )
        .option(
          '--jurisdiction <jurisdictions>',
          `your jurisdictions, such as DE or DE,US: ${YOUR_COUNTRIES}; or NAME=COUNTRY,... for another person or company`,
          repeated,
        )
        .option('--provider <name>', hostingQuestion('the machine'))
        .option(
          '--provider-jurisdiction <jurisdictions>',
          `the hosting provider’s jurisdictions, such as LU,US,DE; list all three: ${COMPANY_COUNTRIES}`,
        )
        .option(
          '--machine <name>',
          'the machine that these facts describe (default: the server, or a tenant’s only machine)',
        )
        .optionsGroup('For the operator only:')
        .option(
          '--self-hosted <yes|no>',
          `whether the operator owns account ${FIRST_ACCOUNT}, which was created with the server; you can also list the operator’s accounts (default when you first describe the server: yes, unless it accepts legal orders)`,
        )
        .option(
          '--issuer <url=name>',
          `who operates an identity provider: a company, an account, or ${OURSELVES} if it runs on your own premises`,
          repeated,
        )
        .option('--root <names>', 'who has root access to the machine: names of your staff, or accounts')
        .option(
          '--seal <name>',
          `who keeps the seal and the recovery folder off the machine, or ${IN_MACHINE} if the seal stays in the machine; for another company, add --jurisdiction NAME=COUNTRY`,
        )
        .option(
          '--seal-service <yes|no>',
          'whether the seal command depends on another machine that would refuse a stolen server',
        )
        .option(
          '--role <name=role>',
          `assign a role to a person or company, such as Ann=staff; for who runs a proxy that terminates TLS, NAME=tls-endpoint or, on your own premises, ${OURSELVES}=tls-endpoint`,
          repeated,
        )
        .option('--confined <names>', `the staff who can run only the lockholm command, or ${OWN_PREMISES}`)
        .option('--holder <secret=names>', 'who holds a secret, such as seal=Ann', repeated)
        .option('--releases <names>', 'who chooses the releases that you install')
        .option(
          '--tls-proxy <yes|no>',
          'whether a proxy on the machine terminates TLS for all external requests',
        )
        .option('--only-copy <key=name>', 'who has the only copy of a key outside the server', repeated)
        .option('--strong <secret>', 'declare that this PIN or passphrase cannot be guessed', repeated)
        .option(
          '--hardware <device=names>',
          'declare that a PKCS#11 token is a hardware HSM whose PIN cannot extract a key or create a backup, and name who holds or can create its backups; or no',
          repeated,
        )
        .option('--database-days <days>', 'how many days PostgreSQL and its backups keep a deleted row')
        .option(
          '--off-site-backup <names>',
          `who administers the machine of the pull-based off-site backup, such as ${OURSELVES}, and any company that rents it out or houses it; or ${OWN_PREMISES} after all its runs are erased`,
        )
        .option(
          '--off-site-since <time>',
          'the time of the oldest data in any run of the off-site backup, as printed by backup verify',
        )
        .option(
          '--confirm',
          'after a restore that may lack later declarations: confirm that the facts in force are complete',
        )
        .addOption(
          new Option('--by <name>', 'who makes this declaration').default(processUser(), 'your user name'),
        )
        .optionsGroup('Options:')
        .addHelpText(
          'after',
          '\nWithout options, the command prompts for the facts. Other declarations are kept. As a tenant, add --profile.',
        ),
    ),
  );

type Given = OptionsOf<typeof defineCommand, keyof Answers>;

/** The options, with `data` optional, because this command resolves the data folder itself. */
type Options = Answers & Omit<Given, 'data' | keyof Answers> & Partial<Pick<Given, 'data'>>;

export function registerDeclare(custody: Command): void {
  defineCommand(custody).action((options) => declare(options, process.env));
}

/** Declares as a tenant if the options or the environment select a profile, and otherwise as the operator. */
export async function declare(
  options: Options,
  env: Readonly<NodeJS.ProcessEnv>,
  on: Terminal = terminal,
): Promise<void> {
  // Ignore the configuration file of a tenant's HSM host, because no server reads facts from it.
  const kind = kindOfFile(options.config);
  const config = kind && machineKinds[kind].owner === 'tenant' ? undefined : options.config;
  const named = findSettingsFile(config, env);
  const file = named === undefined ? undefined : await DeclarationsFile.open(resolve(named));
  const { LOCKHOLM_CONFIG: _, ...others } = env;
  const flags = { config: file?.isNew ? undefined : named, data: options.data };
  const { data } = asUsageError(() => loadSettings({ flags, env: others, cwd: process.cwd() }));
  recordDataFolder(data, { config, data: options.data });
  // With `--config`, act as the operator even without a data folder, because the server may not have started
  // yet. That does not apply to the option's default, the file next to LOCKHOLM_DATA.
  const isDefault = config === (env.LOCKHOLM_DATA && findFileBeside(data, env));
  if (options.confirm) return confirmFacts(data, options);
  const isForNewServer = config !== undefined && !isDefault && !options.profile && !options.endpointUrl;
  if (!isForNewServer && (await actsAsTenant({ ...options, data })))
    return declareAsTenant({ ...options, data, machine: options.machine }, on);
  if (env.LOCKHOLM_FACTS !== undefined)
    throw new Failure(
      'LOCKHOLM_FACTS is set, and overrides the configuration file: unset it first.',
      EXIT_USAGE,
    );
  const target = await DeclarationsFile.open(await findFileToChange({ config, data: options.data }, env));
  await declareAsOperator({ ...options, data, machine: options.machine ?? hostname() }, target, on);
}

async function confirmFacts(data: string, options: Options): Promise<void> {
  if (answered(options).length > 0 || options.profile || options.endpointUrl)
    throw new Failure(
      'Declare the missing facts first, and then run --confirm alone on the server.',
      EXIT_USAGE,
    );
  await callOperator(data, 'ConfirmDeclarations', {});
  if (options.json) printJson({});
  else print('Custody reports now rely on the declared facts, which lockholm status --details lists.');
}

/** Writes the answers to the configuration file as facts, and applies them to the server if it is running. */
async function declareAsOperator(
  options: Options & { readonly data: string; readonly machine: string },
  file: DeclarationsFile,
  on: Terminal,
): Promise<void> {
  const { data, machine: host, by } = options;
  const known = await DeclaredNames.open(data);
  const about = { host, known, by, at: new Date().toISOString().slice(0, 10) };
  const validate = (typed: Answers): void => {
    const draft = file.unchanged();
    declareAnswers(draft, typed, about);
    draft.validText();
  };
  const hasOptions = answered(options).length > 0;
  const answers = hasOptions ? options : await promptForAnswers(file, about, validate, on);
  if (answered(answers).length === 0)
    return options.json ? printJson(file.facts) : print('Nothing was changed.');
  try {
    declareAnswers(file, answers, about);
  } catch (error) {
    // If a name is unknown, ask the server for the names in its custody report, and try again.
    const all = error instanceof UnknownParty ? await known.withReported(data) : undefined;
    if (all === undefined) throw error;
    declareAnswers(file, answers, { ...about, known: all });
  }
  const isAboutServer = [answers.jurisdiction, answers.provider, answers.root].some(Boolean);
  const canAsk = on.input.isTTY === true && hasOptions && !options.json;
  const assumption = isAboutServer && (await completeOwnership(file, about, canAsk ? on : undefined));
  await file.write();
  recordChange(
    `The file ${file.path}`,
    `has your answers. To apply them: ${commandLine({ data }, 'admin', 'reload')}`,
  );
  const obstacle = await applyToServer(file.path, data);
  if (options.json) printJson(file.facts);
  else print(`Your answers are saved in ${file.path}.${obstacle ? '' : ' They are in force.'}`);
  for (const name of listOf(String(answers.root ?? '')).filter((each) => known.isTenant(each, file.facts)))
    printNotice(`${name} administers ${host} as a tenant, and not for the operator.`);
  if (assumption) printNotice(assumption);
  if (obstacle) printNotice(obstacle);
}

/**
 * Declares whether the first account is the operator's own, if the facts describe the server but do not say
 * that. Returns a message if the custody report then relies on an assumption.
 *
 * The first description of the server gets the default of `lockholm init`, unless it names tenants. In other
 * cases, a default could turn a customer's account into the operator's own, and the report would understate
 * the operator's access. The question is then asked on the terminal `on`, if there is one.
 */
async function completeOwnership(
  file: DeclarationsFile,
  about: Parameters<typeof declareAnswers>[2],
  on: Terminal | undefined,
): Promise<string | undefined> {
  if (statesOwnership(file.facts) || !describesServer(file.facts, about.known)) return undefined;
  const declareOwnership = (selfHosted: string) => declareAnswers(file, { selfHosted }, about);
  if (!describesServer(file.unchanged().facts, about.known) && !namesTenants(file.facts))
    declareOwnership(defaultSelfHosted(about.known.allowsOrders));
  else if (on !== undefined) {
    await ask(`${SELF_HOSTED_QUESTION}: `, '', declareOwnership, on);
    if (statesOwnership(file.facts)) return undefined;
  }
  return ownAccounts(file).length > 0
    ? `Account ${FIRST_ACCOUNT}, which was created with the server, counts as your own. ` +
        'If it has a customer’s data, repeat this with --self-hosted no.'
    : 'All accounts count as your customers’, so the answers call you "the provider". ' +
        `If account ${FIRST_ACCOUNT}, which was created with the server, is your own, repeat this with --self-hosted yes.`;
}

/** Whether the facts give the operator's jurisdiction, or the provider or administrators of this machine. */
const describesServer = (facts: readonly DeclaredItem[], known: DeclaredNames): boolean =>
  jurisdictionsOf(OPERATOR, facts).length > 0 ||
  (['provider', 'root'] as const).some(
    (role) => partiesOn(role, { facts, host: hostname(), known }).length > 0,
  );

/** Whether the facts describe a tenant or the data's owner separately from the operator. */
const namesTenants = (facts: readonly DeclaredItem[]): boolean =>
  facts.some(({ party, owner }) => party === OWNER || party === TENANT || owner === TENANT);

/** Whether the facts have an answer to `--self-hosted`. */
const statesOwnership = (facts: readonly DeclaredItem[]): boolean =>
  facts.some(({ fact }) => fact === 'selfhosted' || fact === 'hosted');

/** Returns the accounts that are declared to belong to the operator. */
const ownAccounts = ({ facts }: Pick<DeclarationsFile, 'facts'>): readonly string[] =>
  facts.flatMap(({ fact, account }) => (fact === 'selfhosted' ? (account ?? []) : []));

/**
 * Reloads the settings of the server on `data`. Returns a message if the declarations in `path` may not be in
 * force, and otherwise undefined.
 */
async function applyToServer(path: string, data: string): Promise<string | undefined> {
  const config = `--config ${quoteForShell(path)}`;
  try {
    const reloaded = await callOperatorIfRunning(data, 'ReloadSettings', {});
    if (reloaded === undefined)
      return `They are not in force yet: no server answers on ${data}. Start it with ${config}, or run: lockholm admin reload --data FOLDER ${config}`;
    if (await isSameFile(path, reloaded.SettingsFile)) return undefined;
    return `They are not in force yet: the server reads ${reloaded.SettingsFile || 'no configuration file'}. Restart it with ${config}`;
  } catch (error) {
    if (error instanceof OperatorFailure) return `They may not be in force yet. ${error.message}`;
    throw error;
  }
}

/**
 * Prompts for the declarations that affect the custody report most. An empty answer keeps the current
 * declaration. `validate` gets the answers so far, and throws to have the last question repeated.
 */
async function promptForAnswers(
  { facts }: DeclarationsFile,
  { host, known }: { readonly host: string; readonly known: DeclaredNames },
  validate: (answers: Answers) => void,
  on: Terminal,
): Promise<Answers> {
  const instead = 'There is no terminal to prompt on: give the answers as options (--help).';
  const answers: Partial<Record<keyof Answers, string>> = {};
  async function question(name: keyof Answers, text: string, now: readonly string[]): Promise<void> {
    const parse = (answer: string): string => {
      validate({ ...answers, [name]: answer });
      return answer;
    };
    const answer = await ask(
      `${text}${now.length === 0 ? '' : ` [${now.join(', ')}]`}: `,
      instead,
      parse,
      on,
    );
    if (answer !== '') answers[name] = answer;
  }
  requireTerminal(on.input, instead);
  on.output.write('Press Enter to keep the current answer.\n');
  const own = ownAccounts({ facts });
  if (own.some((account) => account !== FIRST_ACCOUNT))
    await question('selfHosted', OWN_ACCOUNTS_QUESTION, own);
  else
    await question(
      'selfHosted',
      SELF_HOSTED_QUESTION,
      statesOwnership(facts) ? [own.length > 0 ? 'yes' : 'no'] : [],
    );
  await question('jurisdiction', JURISDICTION_QUESTION, jurisdictionsOf(OPERATOR, facts));
  const companies = companiesOn({ facts, host, known });
  const isOwn = companies.length === 0 && partiesOn('provider', { facts, host, known }).length > 0;
  await question(
    'provider',
    `Who is the hosting provider of ${host}? Name ${hostingQuestion('this machine')}`,
    isOwn ? [OWN_PREMISES] : companies,
  );
  const company = answers.provider || companies[0] || OWN_PREMISES;
  if (company !== OWN_PREMISES)
    await question(
      'providerJurisdiction',
      `Which jurisdictions apply to ${company}? List all three: ${COMPANY_COUNTRIES}, such as LU,US,DE`,
      jurisdictionsOf(company, facts),
    );
  await question(
    'root',
    'Who administers the machine? Names, separated by commas',
    partiesOn('root', { facts, host, known }),
  );
  return answers;
}
