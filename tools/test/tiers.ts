/** The test files of each tier, which their names decide. See docs/internals/testing.md. */
import { globSync } from 'node:fs';
import { root } from '../bootstrap/project.mjs';

export type Tier = 'quick' | 'system' | 'platforms';

export function tierOf(file: string): Tier {
  if (file.endsWith('.system.test.ts')) return 'system';
  return file.endsWith('.platform.test.ts') ? 'platforms' : 'quick';
}

/** Returns the files that match a glob, as sorted paths from the clone's root. */
export const findFiles = (pattern: string): readonly string[] => globSync(pattern, { cwd: root }).sort();

export const filesOfTier = (tier: Tier): readonly string[] =>
  findFiles('test/**/*.test.ts').filter((file) => tierOf(file) === tier);
