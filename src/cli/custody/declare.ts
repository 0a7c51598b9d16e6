import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { type Law, parseLaw, unknownLaw } from '../../core/laws.ts';
import { processUser } from '../../core/process-user.ts';
import { OWNER } from '../../custody/collect/names.ts';
import { OPERATOR } from '../../custody/facts.ts';
import { loadSettings } from '../../settings/settings.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { ask, type Terminal, terminal } from '../hsm/prompt.ts';
import { askServer, OperatorFailure } from '../operator-client.ts';
import { print, printJson, printNotice, quoteForShell } from '../output.ts';
import { isSameFile } from '../settings-file.ts';
import { DeclarationsFile, type DeclaredItem, type Replacement } from './declarations-file.ts';
import {
  IN_MACHINE,
  lawReplacement,
  lawsOf,
  NOBODY,
  providerReplacement,
  rootReplacement,
  sealKeeperReplacement,
  selfHostedReplacement,
} from './declared-answers.ts';
import { DeclaredNames } from './declared-names.ts';

interface Options {
  readonly data?: string;
  readonly config?: string;
  readonly host: string;
  readonly selfHosted?: string;
  readonly provider?: string;
  readonly root?: string;
  readonly seal?: string;
  readonly law: readonly string[];
  readonly by: string;
  readonly json?: true;
}

const DEFAULT_FILE = 'lockholm.yaml';

export function registerDeclare(custody: Command): void {
  custody
    .command('declare')
    .description('declare who runs the server, on whose machine, and under which laws')
    .option(
      '--self-hosted <accounts>',
      `the accounts whose owners run this server themselves, separated by commas; or ${NOBODY}`,
    )
    .option('--provider <name>', `who rents the machine out; ${NOBODY} if it is your own`)
    .option(
      '--root <names>',
      'who administers the machine: the operator’s people, or accounts; separated by commas',
    )
    .option('--seal <name>', `who took the seal out of the machine; ${IN_MACHINE} if it stays there`)
    .option(
      '--law <name=law>',
      'a party’s law, such as "Acme=US"; also for operator, owner (all customers), an account or a custodian; may be repeated',
      (value: string, before: readonly string[]) => [...before, value],
      [],
    )
    .addOption(new Option('--by <name>', 'who declares it').default(processUser(), 'your user name'))
    .addOption(new Option('--host <name>', 'which machine it is about').default(hostname(), 'this one'))
    .option('--data <folder>', 'data folder of the server (LOCKHOLM_DATA; default: ./data)')
    .option('--config <file>', `the server's settings file (LOCKHOLM_CONFIG; default: ./${DEFAULT_FILE})`)
    .option('--json', 'print the declared facts as JSON')
    .addHelpText(
      'after',
      '\nIf no answer is given as an option, the command prompts. Other declarations are kept.',
    )
    .action((options: Options) => declare(options, process.env));
}

/**
 * Writes the answers from the options to the settings file as facts, and applies them to the server if it is running.
 * Prompts for the answers if none was given.
 */
export async function declare(
  options: Options,
  env: Readonly<NodeJS.ProcessEnv>,
  on: Terminal = terminal,
): Promise<void> {
  if (env.LOCKHOLM_FACTS !== undefined)
    throw new Failure('LOCKHOLM_FACTS is set, and overrides the settings file: unset it first.', EXIT_USAGE);
  const path = resolve(options.config ?? env.LOCKHOLM_CONFIG ?? DEFAULT_FILE);
  const file = await DeclarationsFile.open(path);
  const isAnswered = [options.selfHosted, options.provider, options.root, options.seal, ...options.law].some(
    (one) => one !== undefined,
  );
  const today = new Date().toISOString().slice(0, 10);
  const save = (answer: Replacement) => file.replace(answer, { by: options.by, at: today });
  const { host } = options;
  const answers = isAnswered ? options : await promptForAnswers(file, host, on);
  const { LOCKHOLM_CONFIG: _, ...others } = env;
  const flags = { config: file.isNew ? undefined : path, data: options.data };
  const { data } = loadSettings({ flags, env: others, cwd: process.cwd() });
  const known = await DeclaredNames.open(data);
  const accounts = names(answers.selfHosted);
  if (accounts.length > 0)
    save(selfHostedReplacement(accounts.flatMap((name) => (name === NOBODY ? [] : known.accountId(name)))));
  const roots = names(answers.root);
  const tenants = roots.filter((name) => known.isTenant(name, file.facts));
  if (roots.length > 0) save(rootReplacement(roots, host, tenants));
  const provider = answers.provider?.trim();
  if (provider) save(providerReplacement(provider, host, administrators(file.facts, host)));
  const keeper = answers.seal?.trim();
  if (keeper) save(sealKeeperReplacement(keeper, today));
  for (const [name, laws] of answers.law.map(lawOf))
    save(lawReplacement(known.party(name, file.facts), laws, file.facts));
  await file.write();
  const obstacle = await applyToServer(path, data);
  if (options.json) printJson(file.facts);
  else print(`${file.facts.length} facts are declared in ${path}.${obstacle ? '' : ' They are in force.'}`);
  for (const name of tenants)
    printNotice(`${name} administers ${host} as a tenant, and not for the operator.`);
  if (obstacle) printNotice(obstacle);
}

/** Reloads the settings of the server on `data`. Returns why the facts in `path` may not be in force, if so. */
async function applyToServer(path: string, data: string): Promise<string | undefined> {
  const config = `--config ${quoteForShell(path)}`;
  try {
    const reloaded = await askServer(data, 'ReloadSettings', {});
    if (reloaded === undefined)
      return `They are not in force yet: no server answers on ${data}. Start it with ${config}, or run: lockholm admin reload --data FOLDER ${config}`;
    if (await isSameFile(path, reloaded.SettingsFile)) return undefined;
    return `They are not in force yet: the server reads ${reloaded.SettingsFile || 'no settings file'}. Restart it with ${config}`;
  } catch (error) {
    if (error instanceof OperatorFailure) return `They may not be in force yet. ${error.message}`;
    throw error;
  }
}

type Answers = Pick<Options, 'selfHosted' | 'provider' | 'root' | 'seal' | 'law'>;

/** Prompts for each answer. An empty answer keeps the current declaration. */
async function promptForAnswers(file: DeclarationsFile, host: string, on: Terminal): Promise<Answers> {
  const instead = 'There is no terminal to prompt on: give the answers as options (--help).';
  const declared = (fact: string, wanted: DeclaredItem) =>
    file.facts.filter(
      (known) => known.fact === fact && Object.entries(wanted).every(([k, v]) => known[k] === v),
    );
  const question = async (text: string, now: readonly string[]) =>
    (await ask(`${text}${now.length === 0 ? '' : ` [${now.join(', ')}]`}: `, instead, on)).trim();
  const parties = (fact: string, wanted: DeclaredItem) =>
    declared(fact, wanted).flatMap(({ party }) => party ?? []);
  on.output.write('Press Enter to keep the current answer.\n');
  const selfHosted = await question(
    `Whose own server is this? Accounts, separated by commas, or ${NOBODY} if you run it for others`,
    declared('selfhosted', {}).flatMap(({ account }) => account ?? []),
  );
  const provider = await question(
    `Who rents out this machine, ${host}? A name, or ${NOBODY} if it is your own`,
    parties('provider', { host }),
  );
  const root = await question('Who administers it? Names, separated by commas', parties('root', { host }));
  const seal = await question(
    `Where is the seal while the server runs? ${IN_MACHINE}, or the name of the party that keeps it elsewhere`,
    parties('keeper', { secret: 'seal' }),
  );
  const law: string[] = [];
  const called = new Map([
    ...(provider === '' || provider === NOBODY ? [] : [[provider, provider] as const]),
    [OPERATOR, 'the people who run the server'],
    [OWNER, 'the owners of all accounts'],
  ]);
  for (const [name, who] of called) {
    const answer = await question(`Law of ${who}? Such as US, or US, Germany`, lawsOf(name, file.facts));
    if (answer !== '') law.push(`${name}=${answer}`);
  }
  return { selfHosted, provider, root, seal, law };
}

const names = (text = ''): readonly string[] =>
  text
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');

function lawOf(text: string): readonly [name: string, laws: readonly Law[]] {
  const [name = '', laws = ''] = text.split('=');
  if (name.trim() === '' || names(laws).length === 0)
    throw new Failure(`${JSON.stringify(text)} is not of the form NAME=LAW, such as "Acme=US".`, EXIT_USAGE);
  const parsed = names(laws).map((each) => {
    const law = parseLaw(each);
    if (law === undefined) throw new Failure(`${unknownLaw(each)}.`, EXIT_USAGE);
    return law;
  });
  return [name.trim(), [...new Set(parsed)]];
}

/** Returns the declared administrators of a host or, if there are none, the report's placeholder `root`. */
function administrators(facts: readonly DeclaredItem[], host: string): readonly string[] {
  const known = facts.flatMap((fact) =>
    fact.fact === 'root' && fact.host === host ? (fact.party ?? []) : [],
  );
  return known.length === 0 ? ['root'] : known;
}
