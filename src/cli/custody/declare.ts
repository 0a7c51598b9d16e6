import { hostname } from 'node:os';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { processUser } from '../../core/process-user.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { ask, type Terminal, terminal } from '../hsm/prompt.ts';
import { print, printJson, quoteForShell } from '../output.ts';
import { DeclarationsFile, type DeclaredItem, type Replacement } from './declarations-file.ts';
import {
  groups,
  IN_MACHINE,
  lawReplacement,
  lawsOf,
  membersOf,
  NOBODY,
  providerReplacement,
  rootReplacement,
  sealKeeperReplacement,
} from './declared-answers.ts';

interface Options {
  readonly config?: string;
  readonly host: string;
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
    .description(
      'declare who provides the machine, who administers it, where the seal is, and each party’s jurisdiction',
    )
    .option('--provider <name>', `who rents the machine out; ${NOBODY} if it is your own`)
    .option('--root <names>', 'who administers the machine, separated by commas')
    .option('--seal <name>', `who took the seal out of the machine; ${IN_MACHINE} if it stays there`)
    .option(
      '--law <name=law>',
      'a party’s jurisdiction, such as "Acme=US"; operator, owner and accounts are valid names; may be repeated',
      (value: string, before: readonly string[]) => [...before, value],
      [],
    )
    .option('--by <name>', 'who declares it', processUser())
    .option('--host <name>', 'which machine it is about', hostname())
    .option('--config <file>', `the server's settings file (LOCKHOLM_CONFIG; default: ./${DEFAULT_FILE})`)
    .option('--json', 'print the declared facts as JSON')
    .addHelpText(
      'after',
      '\nIf no answer is given as an option, the command prompts. Other declarations are kept.',
    )
    .action((options: Options) => declare(options, process.env));
}

/** Writes the answers from the options to the settings file as facts. Prompts for them if none was given. */
export async function declare(
  options: Options,
  env: Readonly<NodeJS.ProcessEnv>,
  on: Terminal = terminal,
): Promise<void> {
  if (env.LOCKHOLM_FACTS !== undefined)
    throw new Failure('LOCKHOLM_FACTS is set, and overrides the settings file: unset it first.', EXIT_USAGE);
  const path = resolve(options.config ?? env.LOCKHOLM_CONFIG ?? DEFAULT_FILE);
  const file = await DeclarationsFile.open(path);
  const isAnswered = [options.provider, options.root, options.seal, ...options.law].some(
    (one) => one !== undefined,
  );
  const today = new Date().toISOString().slice(0, 10);
  const save = (answer: Replacement) => file.replace(answer, { by: options.by, at: today });
  const { host } = options;
  const answers = isAnswered ? options : await promptForAnswers(file, host, on);
  const roots = names(answers.root);
  if (roots.length > 0) save(rootReplacement(roots, host));
  const provider = answers.provider?.trim();
  if (provider) save(providerReplacement(provider, host, administrators(file.facts, host)));
  const keeper = answers.seal?.trim();
  if (keeper) save(sealKeeperReplacement(keeper, today));
  for (const [name, laws] of answers.law.map(lawOf)) save(lawReplacement(name, laws, file.facts, host));
  await file.write();
  if (options.json) printJson(file.facts);
  else
    print(
      `${file.facts.length} facts are declared in ${path}.\nTo apply them: lockholm reload --config ${quoteForShell(path)}` +
        (file.isNew ? `\nIf the server is stopped: lockholm serve --config ${quoteForShell(path)}` : ''),
    );
}

type Answers = Pick<Options, 'provider' | 'root' | 'seal' | 'law'>;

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
  const called = { operator: 'the people who run the server', owner: 'the owner of the data' };
  for (const name of [...(provider === '' || provider === NOBODY ? [] : [provider]), ...groups]) {
    const known = membersOf(name, file.facts, host).flatMap(({ party }) => lawsOf(party, file.facts));
    const who = name === 'operator' || name === 'owner' ? called[name] : name;
    const answer = await question(`Jurisdiction of ${who}? Such as US, or US, EU`, [...new Set(known)]);
    if (answer !== '') law.push(`${name}=${answer}`);
  }
  return { provider, root, seal, law };
}

const names = (text = ''): readonly string[] =>
  text
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');

function lawOf(text: string): readonly [name: string, laws: readonly string[]] {
  const [name = '', laws = ''] = text.split('=');
  if (name.trim() === '' || names(laws).length === 0)
    throw new Failure(`${JSON.stringify(text)} is not of the form NAME=LAW, such as "Acme=US".`, EXIT_USAGE);
  return [name.trim(), names(laws)];
}

/** Returns the declared administrators of a host or, if there are none, the report's placeholder `root`. */
function administrators(facts: readonly DeclaredItem[], host: string): readonly string[] {
  const known = facts.flatMap((fact) =>
    fact.fact === 'root' && fact.host === host ? (fact.party ?? []) : [],
  );
  return known.length === 0 ? ['root'] : known;
}
