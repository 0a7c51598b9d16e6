import { lockholm } from './command-line.ts';
import { lockholmMain } from './environment.ts';

/**
 * Returns the flags with which `init` accepts a single disk. `program` is the main file of a release, which
 * may be too old to know them.
 */
export async function singleDiskFlags(program: string): Promise<readonly string[]> {
  const flags = ['--allow-single-disk', 'yes'] as const;
  if (program === lockholmMain) return flags;
  return (await lockholm(['init', '--help'], { program })).stdout.includes(flags[0]) ? flags : [];
}
