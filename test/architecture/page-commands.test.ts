/**
 * Other tests run the shell blocks of the pages. This one compares the commands in their sentences with the
 * generated reference.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { projectFiles, read } from './source.ts';

/** The text below each heading of the reference, such as `lockholm key list` or `Server options`. */
const sections = new Map(
  read('docs/reference/cli.md')
    .split(/^#+ /m)
    .map((section) => [section.slice(0, section.indexOf('\n')), section]),
);

/** Returns the first group of each match. */
const findAll = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, found = '']) => found);

const settings = findAll(read('docs/reference/configuration.md'), /^\| `([\w-]+)`/gm).map(
  (name) => `--${name}`,
);

/**
 * The options of a command, including those of its groups, the common ones and the settings that it accepts.
 */
function optionsOf(command: string): string[] {
  const own = [...sections]
    .flatMap(([name, text]) => (`${command} `.startsWith(`${name} `) ? [text] : []))
    .join('\n');
  const common = findAll(own, /\[(\w+)\]\(#\w+-options\)/g).map((name) => sections.get(`${name} options`));
  // A command's notes may name the options of other commands, so only the lists count.
  const lists = findAll(
    [own, ...common].join('\n'),
    /^((?:Arguments|Options|Options of all subcommands): .*|- `[^`]+`)/gm,
  );
  const listed = findAll(lists.join('\n'), /(--[\w-]+)/g);
  const builtIn = command === 'lockholm' ? ['--help', '--version'] : ['--help'];
  return [...builtIn, ...listed, ...(/^lockholm (?:serve|init)$/.test(command) ? settings : [])];
}

/** Whether a heading begins with these words. A group such as `hsm member` has no heading of its own. */
const hasHeading = (start: string): boolean =>
  [...sections.keys()].some((name) => `${name} `.startsWith(start));

/** The subcommands and options in a command line that do not exist. */
function unknownWords(line: string): string[] {
  const [, ...words] = line.split(/\s+/);
  let command = 'lockholm';
  while (hasHeading(`${command} ${words[0]} `)) command += ` ${words.shift()}`;
  const hasSubcommands = [...sections.keys()].some((name) => name.startsWith(`${command} `));
  const options = optionsOf(command);
  return words.filter((word, index) =>
    word.startsWith('--') ? !options.includes(word) : hasSubcommands && index === 0 && /^[a-z]/.test(word),
  );
}

test('unknown subcommands and options are found', () => {
  assert.deepEqual(unknownWords('lockholm key create payroll --profile shop'), []);
  assert.deepEqual(unknownWords('lockholm key forge payroll'), ['forge']);
  assert.deepEqual(unknownWords('lockholm status --dev'), ['--dev']);
});

test('the commands that pages for users mention exist, and have the options that are shown', () => {
  const mentions = projectFiles()
    .filter((path) => /^(?:README|SECURITY|docs\/(?!internals\/).*)\.md$/.test(path))
    .flatMap((path) => findAll(read(path), /`(lockholm [^`]+)`/g).map((line) => ({ path, line })));
  assert.ok(mentions.length > 100);
  assert.deepEqual(
    mentions.filter(({ line }) => unknownWords(line).length > 0),
    [],
  );
});
