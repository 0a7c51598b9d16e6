/** Finds commands in the guides, runs them as a person would, and counts them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { read } from '../../../architecture/source.ts';
import { shellBlocks } from '../../../support/documents.ts';
import type { Machine } from '../../../support/machines.ts';

/** Returns the first shell block of a page in docs/ that has these words. */
export const block = (page: string, words: string): string =>
  shellBlocks(`docs/${page}.md`).find((each) => each.includes(words)) ??
  assert.fail(`${page} has no block with ${words}`);

/** Returns the first command in the text of a page in docs/ that begins with these words. */
export const inText = (page: string, words: string): string =>
  read(`docs/${page}.md`)
    .split(/[`\n]/)
    .find((each) => each.startsWith(words)) ?? assert.fail(`${page} has no command ${words}`);

/** Each link of a chain with `&&` counts as a command. Comments and the lines of a here-document do not. */
const commandsIn = (script: string): readonly string[] =>
  script
    .replace(/<<END\n[^$]*\nEND/, '')
    .replaceAll('\\\n', '')
    .split(/\n|&&/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));

const typed: string[] = [];

/** Defines a test, which reports how many commands the company has typed in it. */
export function part(name: string, run: () => Promise<void>): void {
  test(name, async (t) => {
    typed.length = 0;
    await run();
    const own = typed.filter((command) => command.startsWith('lockholm '));
    t.diagnostic(`commands typed: ${typed.length}, of which lockholm: ${own.length}`);
  });
}

/** A user on a machine. Each method returns both outputs of a script, which must exit with `code`. */
export class Shell {
  readonly #machine: Machine;
  readonly #user: string;
  readonly #exported: Record<string, string> = {};

  constructor(machine: Machine, user = 'root') {
    this.#machine = machine;
    this.#user = user;
  }

  /** Runs commands of a guide or of a printed step, and counts them. */
  type(script: string, code = 0, env: Readonly<Record<string, string>> = {}): Promise<string> {
    typed.push(...commandsIn(script));
    return this.check(script, code, env);
  }

  /** Like `type`, in a terminal, at which the user answers one question with yes. */
  confirm(script: string, code = 0): Promise<string> {
    typed.push(...commandsIn(script));
    return this.checkInTerminal(script, code);
  }

  /** Types a line `export NAME=VALUE`, which applies to all later scripts. */
  export(line: string): void {
    const [, name = '', value = ''] = /^export (\w+)=(\S+)$/.exec(line) ?? assert.fail(line);
    typed.push(line);
    this.#exported[name] = value;
  }

  /** Like `confirm`, but does not count the commands. */
  checkInTerminal(script: string, code = 0): Promise<string> {
    const inTerminal = `echo yes | script --quiet --return --command 'bash -ec "$SCRIPT"' /dev/null`;
    return this.check(`${inTerminal} | tr -d '\\r'`, code, { SCRIPT: script });
  }

  /** Runs commands that only the test needs, and does not count them. */
  async check(script: string, code = 0, env: Readonly<Record<string, string>> = {}): Promise<string> {
    const options = { user: this.#user, env: { ...this.#exported, ...env } };
    const run = await this.#machine.attempt(`exec 2>&1\n${script}`, options);
    assert.equal(
      run.code,
      code,
      `${this.#user}@${this.#machine.name}: ${env.SCRIPT ?? script}\n${run.stdout}`,
    );
    return run.stdout;
  }
}
