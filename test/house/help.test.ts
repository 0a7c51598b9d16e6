/** Every command's help has an example that parses, and the help follows its order. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CommandUnknownOpts as Command } from 'commander';
import { addExamples, examples } from '../../src/cli/help/add-examples.ts';
import { FOR_PROVIDERS } from '../../src/cli/help/layout.ts';

// The entry runs when it is imported. With this flag it registers every command, and runs none.
process.argv.splice(2, Infinity, '--version');
const { program } = await import('../../src/main.ts');
addExamples(program);

const below = (parent: Command, path: string): (readonly [string, Command])[] =>
  parent
    .createHelp()
    .visibleCommands(parent)
    .flatMap((each) => [[`${path}${each.name()}`, each] as const, ...below(each, `${path}${each.name()} `)]);
const commands = new Map(below(program, ''));
const leaves = [...commands].filter(([, command]) => command.commands.length === 0);

function helpOf(command: Command): string {
  const written: string[] = [];
  command.configureOutput({ writeOut: (text) => written.push(text), getOutHelpWidth: () => 80 }).outputHelp();
  return written.join('');
}

/** Returns the arguments that a shell would pass, with a valid value for the variables that have a form. */
const argumentsOf = (text: string): string[] =>
  (text.split(/ [|>] /)[0]?.match(/"[^"]*"|\S+/g) ?? []).map((word) =>
    word
      .replaceAll('"', '')
      .replace('$RECIPIENT', 'age1example')
      .replace('$IDENTITY', 'ab'.repeat(32))
      .replace('$REQUEST', 'ab'.repeat(6)),
  );

/** Returns what is wrong with an example, if anything. It runs neither the command nor a hook. */
function problemOf(line: string): string | undefined {
  const [name, command] = leaves.find(([name]) => `${line} `.startsWith(`${name} `)) ?? [];
  if (name === undefined || command === undefined) return `${line}: no such command`;
  const { parent } = command;
  command.parent = null;
  try {
    command
      .allowExcessArguments(false)
      .configureOutput({ writeErr: () => undefined })
      .action(() => undefined)
      .parse(argumentsOf(line.slice(name.length)), { from: 'user' });
    return undefined;
  } catch (error) {
    return `${line}: ${error}`;
  } finally {
    command.parent = parent;
  }
}

test('the help of every command and group has an example', () => {
  assert.ok(leaves.length > 100);
  const lacking = [...commands].filter(
    ([name, command]) => !helpOf(command).includes(`\n  lockholm ${name}`),
  );
  assert.deepEqual(
    lacking.map(([name]) => name),
    [],
  );
});

test('every example parses', () => {
  for (const wrong of ['key forge', 'key rotate', 'key list --bogus', 'init now', 'hsm mode open'])
    assert.ok(problemOf(wrong), wrong);
  assert.deepEqual(
    examples.flatMap(({ line }) => problemOf(line) ?? []),
    [],
  );
});

test('the first screen has its groups in order, with one line for each command', () => {
  const help = helpOf(program);
  const groups = ['Start:', 'Use:', 'Ask:', 'Operate:', 'For HSMs and external keys:', FOR_PROVIDERS];
  assert.deepEqual(help.match(/^\w.*:$/gm), ['Options:', ...groups]);
  assert.doesNotMatch(help, /^ {3}/m);
});

test('what concerns only providers is the last list of a help', () => {
  const withHeading = [...commands].filter(([, command]) => helpOf(command).includes(FOR_PROVIDERS));
  for (const name of ['init', 'account', 'account create']) assert.ok(new Map(withHeading).has(name), name);
  for (const [name, command] of withHeading)
    assert.equal(
      command
        .helpInformation()
        .match(/^\w.*:$/gm)
        ?.at(-1),
      FOR_PROVIDERS,
      name,
    );
});
