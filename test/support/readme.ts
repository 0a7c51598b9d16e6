/** The commands and samples of README.md, which several tests share. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { shellBlocks } from './documents.ts';

const root = join(import.meta.dirname, '..', '..');

/** Returns the shell block that contains `words`. */
export const readmeBlock = (words: string): string =>
  shellBlocks('README.md')
    .find((block) => block.includes(words))
    ?.trimEnd() ?? assert.fail(`README.md has no block with ${words}`);

/** Fails unless `output` contains the sample that follows `block`. Lines may break differently. */
export function checkSample(block: string, output: string): void {
  const rest = readFileSync(join(root, 'README.md'), 'utf8').split(block)[1];
  const sample = rest?.split('```')[2] ?? assert.fail('the block has no sample');
  const unwrap = (text: string) => text.trim().replace(/\s+/g, ' ');
  assert.ok(unwrap(output).includes(unwrap(sample)), output);
}

/** Gives `folder` the files of a clone that the commands name. */
export function imitateClone(folder: string): void {
  mkdirSync(join(folder, 'bin'));
  for (const file of ['bin/lockholm', 'README.md', 'package.json', 'tools'])
    symlinkSync(join(root, file), join(folder, file));
}
