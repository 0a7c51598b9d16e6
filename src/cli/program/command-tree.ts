/**
 * Registers only the commands that a command line needs. Loading all commands takes longer than running a
 * typical command.
 */
import type { Command } from 'commander';

/** Imports a command, and adds it to its parent. */
export type Register = (parent: Command) => Promise<unknown>;

/**
 * The commands by name. A subcommand with its own entry, such as `seal unseal`, loads without its siblings.
 */
export type CommandTable = ReadonlyMap<string, Register>;

/**
 * Adds the command that the first arguments name, also after `help`, to `program`. If they name no command,
 * adds all commands under `headings`, for the help and for suggestions. `lockholm --help` shows only their
 * names and summaries, so it loads none of them.
 */
export async function registerCommands(
  program: Command,
  table: CommandTable,
  [first = '', second = '']: readonly string[],
  headings: Readonly<Record<string, Readonly<Record<string, string>>>> = {},
): Promise<void> {
  const subcommand = table.get(`${first} ${second}`);
  if (subcommand !== undefined) return void (await subcommand(program.command(first)));
  const named = first === 'help' ? second : first;
  if (!named.includes(' ') && table.has(named)) return registerGroup(program, table, named);
  const isListing = ['--help', '-h', 'help'].includes(first) && second === '';
  for (const [heading, summaries] of Object.entries(headings)) {
    program.commandsGroup(heading);
    for (const [name, summary] of Object.entries(summaries)) {
      if (isListing) program.command(name);
      else await registerGroup(program, table, name);
      program.commands.find((command) => command.name() === name)?.summary(summary);
    }
  }
}

async function registerGroup(program: Command, table: CommandTable, name: string): Promise<void> {
  await table.get(name)?.(program);
  // A group has no arguments or options of its own.
  const group = program.commands.find((command) => command.name() === name) as Command | undefined;
  for (const [words, register] of table) if (group && words.startsWith(`${name} `)) await register(group);
}
