/**
 * The types of a command's options come from its flags (src/cli/terminal/options.ts). These rules keep them
 * from being bypassed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Command } from 'commander';
import { type OptionsOf, optionGroup } from '../../src/cli/terminal/options.ts';
import { codeOnly, read, sourceFiles } from './source.ts';

const filesWhere = (breaksRule: (code: string) => boolean): readonly string[] =>
  sourceFiles().filter((path) => path.startsWith('src/cli/') && breaksRule(codeOnly(read(path))));

/**
 * Returns the text without what is inside its brackets. It ends before the first bracket that it did not
 * open.
 */
function outerLevel(text: string): string {
  let depth = 0;
  let outer = '';
  for (const character of text) {
    if ('([{'.includes(character)) depth++;
    else if (')]}'.includes(character)) depth--;
    else if (depth === 0) outer += character;
    if (depth < 0) break;
  }
  return outer;
}

/** Whether a function that is written inside `.action()` or `setAnswerAction()` annotates a parameter. */
function annotatesAction(code: string): boolean {
  const starts = /\.action\(\s*(?:async )?\(|(?<=setAnswerAction\([^;]{0,200},\s{1,20})(?:async )?\(/g;
  return [...code.matchAll(starts)].some((start) =>
    outerLevel(code.slice(start.index + start[0].length)).includes(':'),
  );
}

test('an annotation is told from a renamed member', () => {
  assert.ok(annotatesAction('command.action(async (id, { json }: Options) => {});'));
  assert.ok(annotatesAction('setAnswerAction(add(command), (options: Options) => run(options));'));
  assert.ok(!annotatesAction('command.action(async (id, { wait: waits }) => (waits ? 1 : 0));'));
});

test('no action annotates its parameters', () => {
  assert.deepEqual(filesWhere(annotatesAction), []);
});

test('no interface repeats the flags of a command', () => {
  assert.deepEqual(
    filesWhere((code) => /\binterface \w*Options\b|\btype \w*Options = \{/.test(code)),
    [
      // Commands check that they have a flag for each member of these three.
      'src/cli/commands/audit/filter.ts',
      'src/cli/commands/audit/period.ts',
      'src/cli/commands/volume/link.ts',
      // These three are not about flags.
      'src/cli/pkcs11-bridge/cluster.ts',
      'src/cli/restore/lost-server.ts',
      'src/cli/enrollment/tenant-host.ts',
    ].toSorted(),
  );
});

test('only code that serves many commands asserts the type of their options', () => {
  assert.deepEqual(
    filesWhere((code) => /\.opts(?:WithGlobals)?(?:<|\(\) as )/.test(code)),
    [
      'src/cli/client/id-arguments.ts',
      'src/cli/commands/backup/bucket.ts',
      'src/cli/hsm-client/profile-defaults.ts',
    ],
  );
});

test('a misspelt flag is a type error', () => {
  const addDryRun = optionGroup((command) => command.option('--dry-run'));
  // @ts-expect-error: the group has no such flag.
  const misspelt = (options: OptionsOf<typeof addDryRun>) => options.dryrun;
  let seen: unknown[] = [];
  addDryRun(new Command().option('--key-store <name>'))
    .action((options) => {
      // @ts-expect-error: the command has no such flag.
      const keystore = options.keystore;
      seen = [options.keyStore, options.dryRun, keystore, misspelt(options)];
    })
    .parse(['--key-store', 'mine', '--dry-run'], { from: 'user' });
  assert.deepEqual(seen, ['mine', true, undefined, undefined]);
});
