/**
 * Writes docs/reference/commands.md from the program's own tree of commands. The page must be the same on
 * every machine, so an option whose default depends on the machine needs a description of it:
 * `.default(value, 'this machine')`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CommandUnknownOpts as Command, Help, type Option } from 'commander';
import { assertDefined } from '../../src/base/ids.ts';
import { settingRows } from '../../src/server/settings/table.ts';
import { table, toMarkdown } from './parts/help-markdown.ts';

// The entry runs when it is imported. With this flag it registers every command, and runs none.
process.argv.splice(2, Infinity, '--version');
const { program } = await import('../../src/main.ts');

const help = new Help();
const nameOf = (command: Command): string =>
  command.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
const leavesOf = (command: Command): readonly Command[] =>
  command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
const link = (text: string, heading: string): string =>
  `[${text}](#${heading.toLowerCase().replaceAll(' ', '-')})`;
const paragraphs = (parts: readonly string[]): string => parts.filter((part) => part !== '').join('\n\n');
const sentence = (text: string): string =>
  toMarkdown(text.replace(/^./, (first) => first.toUpperCase()).replace(/[^.?]$/, '$&.'));

function optionRow(option: Option): readonly string[] {
  const text = help.optionDescription(option).replace(/ \(default: (?:\[\]|false)\)/, '');
  return [`\`${option.flags}\``, toMarkdown(text.replaceAll(') (', '; '))];
}
const isSame = (one: Option, other: Option): boolean => optionRow(one).join() === optionRow(other).join();

/** Returns a set of options that many commands have, as the command `example` defines them. */
function optionSet(title: string, example: string, names: readonly string[]) {
  const command = leavesOf(program).find((each) => nameOf(each) === `lockholm ${example}`);
  const find = (name: string) => command?.options.find((option) => option.name() === name);
  return { title, options: names.map((name) => assertDefined(find(name), `${example} --${name}`)) };
}

const commonSets = [
  optionSet('Server', 'status', ['data', 'config']),
  optionSet('Profile', 'console', ['profile', 'endpoint-url', 'region']),
  optionSet('Approval', 'policy reset', ['request', 'by', 'reason']),
  optionSet('Cluster', 'hsm info', ['key-store', 'hsm', 'cluster-id', 'trust-anchor', 'cluster-key']),
  optionSet('Login', 'hsm key list', ['user', 'password-file', 'with-unlock-code']),
  optionSet('Bucket', 'backup verify', [
    'backup-endpoint',
    'backup-region',
    'backup-ca',
    'backup-credentials',
  ]),
  optionSet('Seal', 'backup verify', ['seal', 'seal-command', 'seal-pkcs11', 'share']),
  optionSet('JSON', 'status', ['json']),
];

/** Returns the text of `addHelpText`, which Commander offers only as part of the whole help. */
function notesOf(command: Command): string {
  const written: string[] = [];
  command
    .configureHelp({ formatHelp: () => '' })
    .configureOutput({ writeOut: (text) => written.push(text) })
    .outputHelp();
  return toMarkdown(written.join('').trim());
}

function describeCommand(command: Command): string {
  const isServe = nameOf(command) === 'lockholm serve';
  const isSetting = (option: Option) => isServe && settingRows.some(({ key }) => key === option.name());
  const listed = command.options.filter((option) => !option.hidden && !isSetting(option));
  const sets = commonSets.filter(({ options }) =>
    options.every((common) => listed.some((option) => isSame(option, common))),
  );
  const own = listed.filter(
    (option) => !sets.some(({ options }) => options.some((common) => isSame(option, common))),
  );
  const required = listed.filter((option) => option.mandatory && option.defaultValue === undefined);
  const argumentRows = command.registeredArguments
    .map((argument) => [`\`${argument.name()}\``, toMarkdown(help.argumentDescription(argument))])
    .filter(([, meaning]) => meaning !== '');
  const usage = [
    nameOf(command),
    command.usage().replace('[options]', '').trim(),
    ...required.map(({ flags }) => flags),
  ].filter((part) => part !== '');
  // The help of `hsm key wrap rsa-oaep` and the like names only the mechanism, and its parent's says what it
  // does.
  const isMechanism = /^lockholm hsm \w+ (?:wrap|unwrap|sign|verify) /.test(nameOf(command));
  const links = sets.map(({ title }) => link(title, `${title} options`));
  return paragraphs([
    isMechanism && command.parent ? sentence(command.parent.description()) : '',
    sentence(command.description()),
    usage.length > 1 ? `\`\`\`text\n${usage.join(' ')}\n\`\`\`` : '',
    table(
      [argumentRows.length > 0 ? 'argument' : 'option', 'meaning'],
      [...argumentRows, ...own.map(optionRow)],
    ),
    isServe ? 'Its other options are the [settings](settings.md).' : '',
    links.length > 0 ? `Common options: ${links.join(', ')}.` : '',
    notesOf(command),
  ]);
}

const overview = (title: string, commands: readonly Command[]): string =>
  table(
    [title, 'purpose'],
    commands.map((command) => [
      link(`\`${nameOf(command).replace('lockholm ', '')}\``, nameOf(command)),
      toMarkdown(help.subcommandDescription(command)),
    ]),
  );

function describeGroup(group: Command): string {
  const leaves = leavesOf(group);
  return paragraphs([
    sentence(group.description()),
    overview('command', leaves),
    ...leaves.flatMap((command) => [`### ${nameOf(command)}`, describeCommand(command)]),
  ]);
}

const byHeading = Map.groupBy(program.commands, (command) => command.helpGroup().replace(':', ''));
const body = paragraphs([
  ...[...byHeading].map(([heading, commands]) => overview(heading, commands)),
  '## Common options',
  'Each command below names the sets of options that it accepts.',
  ...commonSets.flatMap(({ title, options }) => [
    `### ${title} options`,
    table(['option', 'meaning'], options.map(optionRow)),
  ]),
  ...program.commands.flatMap((command) => [
    `## ${nameOf(command)}`,
    command.commands.length === 0 ? describeCommand(command) : describeGroup(command),
  ]),
]);

writeFileSync(
  join(import.meta.dirname, '../../docs/reference/commands.md'),
  `<!-- Generated by tools/generate/commands.ts. Do not edit. -->
# Commands

This page has the \`--help\` of every \`lockholm\` command. Unless its entry says otherwise, a command exits with 0 if it succeeds, 1 if it
fails, and 2 if its arguments are wrong. With \`LOCKHOLM_DEBUG=1\`, a command that fails also prints its stack.

${body}
`,
);
