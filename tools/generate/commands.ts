/**
 * Writes docs/reference/commands.md from the program's own tree of commands. The page must be the same on
 * every machine, so an option whose default depends on the machine needs a description of it:
 * `.default(value, 'this machine')`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Argument, type CommandUnknownOpts as Command, Help, type Option } from 'commander';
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

/** Returns the item of a list that describes an option. */
function optionItem(option: Option): string {
  const text = help.optionDescription(option).replace(/ \(default: (?:\[\]|false)\)/, '');
  const required = option.mandatory && option.defaultValue === undefined ? ' (required)' : '';
  return `- \`${option.flags}\`${required}: ${toMarkdown(text.replaceAll(') (', '; '))}`;
}

function argumentItem(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  const meaning = toMarkdown(help.argumentDescription(argument));
  return `- \`${argument.required ? `<${name}>` : `[${name}]`}\`${meaning === '' ? '' : `: ${meaning}`}`;
}

/** Returns a set of options that many commands have, as the command `example` defines them. */
function optionSet(title: string, example: string, names: readonly string[]) {
  const command = leavesOf(program).find((each) => nameOf(each) === `lockholm ${example}`);
  const find = (name: string) => command?.options.find((option) => option.name() === name);
  return { title, items: names.map((name) => optionItem(assertDefined(find(name), `${example} --${name}`))) };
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

const isServe = (command: Command): boolean => nameOf(command) === 'lockholm serve';

/**
 * Returns what a command accepts: a link for each common set of options, and an item for each other option.
 * A group accepts what all of its commands do.
 */
function acceptedBy(command: Command): readonly string[] {
  if (command.commands.length > 0) {
    return command.commands.map(acceptedBy).reduce((all, one) => all.filter((each) => one.includes(each)));
  }
  const isSetting = (option: Option) =>
    isServe(command) && settingRows.some(({ key }) => key === option.name());
  const listed = command.options.filter((option) => !option.hidden && !isSetting(option)).map(optionItem);
  const sets = commonSets.filter(({ items }) => items.every((item) => listed.includes(item)));
  return [
    ...listed.filter((item) => !sets.some(({ items }) => items.includes(item))),
    ...sets.map(({ title }) => link(title, `${title} options`)),
  ];
}

/** Describes a command or a group, without the options that the groups above it have listed already. */
function describe(command: Command, inherited: readonly string[] = []): string {
  const [first, second] = command.commands;
  if (first !== undefined && second === undefined) return describe(first, inherited);
  const accepted = acceptedBy(command);
  const own = accepted.filter((each) => !inherited.includes(each));
  const items = own.filter((each) => each.startsWith('- '));
  const sets = own.filter((each) => !items.includes(each));
  return paragraphs([
    `${command.parent === program ? '##' : '###'} ${nameOf(command)}`,
    sentence(command.description()),
    [
      ...command.registeredArguments.map(argumentItem),
      ...items,
      ...(sets.length > 0 ? [`- ${sets.join(', ')} options`] : []),
    ].join('\n'),
    isServe(command) ? 'Its other options are the [settings](settings.md).' : '',
    first === undefined ? notesOf(command) : '',
    ...command.commands.map((each) => describe(each, accepted)),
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

const byHeading = Map.groupBy(program.commands, (command) => command.helpGroup().replace(':', ''));
const body = paragraphs([
  ...[...byHeading].map(([heading, commands]) => overview(heading, commands)),
  '## Common options',
  ...commonSets.flatMap(({ title, items }) => [`### ${title} options`, items.join('\n')]),
  ...program.commands.map((command) => describe(command)),
]);

writeFileSync(
  join(import.meta.dirname, '../../docs/reference/commands.md'),
  `<!-- Generated by tools/generate/commands.ts. Do not edit. -->
# Commands

This page has the \`--help\` of every \`lockholm\` command. Unless its entry says otherwise, a command exits with 0 if it succeeds, 1 if it
fails, and 2 if its arguments are wrong. With \`LOCKHOLM_DEBUG=1\`, a command that fails also prints its stack.

Options that all commands of a group accept are listed once, under that group. So \`lockholm hsm key wrap rsa-aes\` also takes the options
of \`lockholm hsm key wrap\` and \`lockholm hsm key\`.

${body}
`,
);
