/** The transcripts of the README and the tutorial, for the tests that run them. */
import assert from 'node:assert/strict';
import { transcriptOf } from './documents.ts';

/** Removes what differs between runs: progress lines, line breaks, key IDs and the guides' location. */
const normalizeOutput = (output: string): string =>
  output
    .replace(/^.*\r/gm, '')
    .replace(/[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'KEY_ID')
    .replace(/\S+\/docs\//g, 'docs/')
    .replace(/\s+/g, ' ')
    .trim();

/** Returns each command of a page, with the output that the page shows, and its exit code. */
export const stepsOf = (file: string) =>
  transcriptOf(file).map(({ command, output }) => ({
    command,
    output,
    code: output.startsWith('lockholm: ') ? 1 : output.startsWith('Yes') ? 3 : 0,
  }));

/** Fails unless a command has printed what a page shows. `...` stands for any text. */
export function assertShown(printed: string, shown: string, command: string): void {
  const parts = normalizeOutput(shown).split('...');
  const pattern = parts.map((part) => RegExp.escape(part.trim())).join('.*');
  assert.match(normalizeOutput(printed), new RegExp(`^${pattern}$`), `${command}\n${printed}`);
}
