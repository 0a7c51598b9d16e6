/** Asks git which files have changed. */
import { spawnSync } from 'node:child_process';
import { Failure, root } from '../bootstrap/project.mjs';
import type { Changes } from './subjects.ts';

/** Returns the entries that git prints, or undefined if it fails or is not installed. */
function git(...args: readonly string[]): readonly string[] | undefined {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout.split(args.includes('-z') ? '\0' : '\n').filter(Boolean) : undefined;
}

/**
 * Returns the commit where the work of this clone begins: where it leaves the remote's default branch, or
 * without a remote, where the current branch was created. Returns undefined if git knows neither.
 */
export function findStartOfWork(): string | undefined {
  const [branch = 'HEAD'] = git('symbolic-ref', '--quiet', 'HEAD') ?? [];
  return (
    git('merge-base', 'HEAD', 'origin/HEAD')?.[0] ?? git('log', '-g', '--format=%H', branch, '--')?.at(-1)
  );
}

/** Includes files that are not committed, and both names of a renamed file. Throws a Failure if git fails. */
export function changesSince(commit: string): Changes {
  const changed = git('diff', '-z', '--name-only', '--no-renames', '--end-of-options', commit, '--');
  const added = git('ls-files', '-z', '--others', '--exclude-standard');
  if (changed === undefined || added === undefined)
    throw new Failure(`git cannot compare this clone with ${commit}. Give --since a commit that it has.`);
  return [...changed, ...added];
}
