/**
 * Writes docs/reference/cli.md from the program's own tree of commands. The page must be the same on
 * every machine, so an option whose default depends on the machine needs a description of it:
 * `.default(value, 'this machine')`.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CommandUnknownOpts as Command, Help, type Option } from 'commander';
import { assertDefined } from '../../src/base/ids.ts';
import { writtenRows } from '../../src/settings/table.ts';
import { table, toMarkdown } from './parts/help-markdown.ts';

// The entry runs when it is imported. With this flag it runs no command.
process.argv.splice(2, Infinity, '--version');
const program = await (await import('../../src/main.ts')).programFor([]);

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
  return `- \`${option.flags}\`: ${toMarkdown(text.replaceAll(') (', '; '))}`;
}

const optionName = (option: Option): string => `\`${option.long}\``;

/** Returns the arguments and the required options of a command, as they are typed. */
function usageOf(command: Command): string {
  const required = command.options.filter((option) => option.mandatory && option.defaultValue === undefined);
  const words = [command.usage().replace('[options]', ''), ...required.map(({ flags }) => flags)];
  return words.join(' ').trim();
}

/** Returns a set of options that many commands have, as the command `example` defines them. */
function optionSet(title: string, example: string, names: readonly string[]) {
  const command = leavesOf(program).find((each) => nameOf(each) === `lockholm ${example}`);
  const find = (name: string) => command?.options.find((option) => option.name() === name);
  return { title, items: names.map((name) => optionItem(assertDefined(find(name), `${example} --${name}`))) };
}

/** The guides send readers here for these commands' options. The others leave that to their `--help`. */
const explained = ['lockholm init', 'lockholm custody aws', 'lockholm custody declare'];

const commonSets = [
  optionSet('Server', 'status', ['data', 'config']),
  optionSet('Profile', 'console', ['profile', 'endpoint-url', 'region']),
  optionSet('Approval', 'policy reset', ['request', 'by', 'reason']),
  optionSet('Cluster', 'hsm info', ['key-store', 'hsm', 'cluster-id', 'trust-anchor', 'cluster-key']),
  optionSet('Login', 'hsm key list', ['user', 'password-file', 'with-unlock-code']),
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

const argumentsOf = (command: Command): string =>
  usageOf(command) === '' ? '' : `Arguments: \`${usageOf(command)}\``;

/** Describes options under the headings that the command's help gives them, if it has any. */
function groupedItems(command: Command, options: Option[]): string {
  const groups = command.createHelp().groupItems(options, options, (option) => option.helpGroupHeading ?? '');
  return paragraphs(
    [...groups].flatMap(([heading, members]) => [
      heading && `**${heading}**`,
      members.map(optionItem).join('\n'),
    ]),
  );
}

/** Divides the options of a command into its own options, and links to the common sets. */
function optionsOf(command: Command): { own: Option[]; links: string[] } {
  const isServe = nameOf(command) === 'lockholm serve';
  const isSetting = (option: Option) => isServe && writtenRows.some(({ key }) => key === option.name());
  const listed = command.options.filter((option) => !option.hidden && !isSetting(option));
  const sets = commonSets.filter(({ items }) => items.every((item) => listed.map(optionItem).includes(item)));
  const own = listed.filter((option) => !sets.some(({ items }) => items.includes(optionItem(option))));
  const links = sets.map(({ title }) => link(title, `${title} options`));
  return { own, links: isServe ? [...links, 'and [every setting](configuration.md)'] : links };
}

/** Names the options that a command may be given, or those that all commands of a group share. */
function optionNames(command: Command): readonly string[] {
  if (command.commands.length > 0) {
    return command.commands
      .map(optionNames)
      .reduce((shared, names) => shared.filter((name) => names.includes(name)));
  }
  const { own, links } = optionsOf(command);
  return [...own.filter(({ flags }) => !usageOf(command).includes(flags)).map(optionName), ...links];
}

/** Lists the options of a command or a group. `inherited` has the names that its groups have listed. */
function optionList(command: Command, inherited: readonly string[]): string {
  if (explained.includes(nameOf(command))) {
    const { own, links } = optionsOf(command);
    return [groupedItems(command, own), ...links.map((each) => `- ${each} options`)].join('\n');
  }
  const names = optionNames(command).filter((name) => !inherited.includes(name));
  const label = command.commands.length > 0 ? 'Options of all subcommands' : 'Options';
  return names.length === 0 ? '' : `${label}: ${names.join(', ')}.`;
}

/** A nested group with fewer commands has no entry of its own. */
const MIN_GROUP_SIZE = 4;

/** Describes a command under its heading, or a group with all of its commands. */
function describe(command: Command, inherited: readonly string[]): string {
  const isGroup = command.commands.length > 0;
  const isNested = command.parent !== program;
  if (isGroup && isNested && leavesOf(command).length < MIN_GROUP_SIZE) {
    return paragraphs(command.commands.map((each) => describe(each, inherited)));
  }
  const options = optionList(command, inherited);
  return paragraphs([
    `${isNested ? '###' : '##'} ${nameOf(command)}`,
    sentence(command.description()),
    ...(isGroup
      ? [options, ...command.commands.map((each) => describe(each, optionNames(command)))]
      : [argumentsOf(command), options, notesOf(command)]),
  ]);
}

const overview = (title: string, commands: readonly Command[]): string =>
  table(
    [title, 'Description'],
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
  ...program.commands.map((command) => describe(command, [])),
]);

writeFileSync(
  join(import.meta.dirname, '../../docs/reference/cli.md'),
  `<!-- Generated by tools/generate/commands.ts. Do not edit. -->
# CLI reference

This page lists every \`lockholm\` command with its arguments and options. **A command's \`--help\` explains each option,** with its default and its limits.
Options that all commands of a group share are listed once, under the group.

Unless its entry says otherwise, a command exits with 0 if it succeeds, 1 if it fails, and 2 if its arguments are invalid.
With \`LOCKHOLM_DEBUG=1\`, a command that fails also prints a stack trace.

Where commas separate the items of a list, put an item that contains a comma in double quotes, and protect those from the shell: \`--root '"Doe, Jane",Ben'\`. Within double quotes, \`""\` is one double quote.

${body}
`,
);
