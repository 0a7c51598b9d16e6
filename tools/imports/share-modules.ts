/** Gives a copy of the project the libraries of this clone, without a registry. */
import { cpSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { inRoot } from '../bootstrap/project.mjs';

/**
 * Creates `node_modules` in the folder `copy`, with a link to each library of this clone. The links of the
 * workspaces are relative, and are copied as they are, so that the copy imports its own packages in src/. One
 * link to the whole of `node_modules` would make it import those of this clone.
 */
export function shareModules(copy: string): void {
  const modules = join(copy, 'node_modules');
  mkdirSync(modules);
  for (const name of readdirSync(inRoot('node_modules'))) {
    const [from, to] = [inRoot('node_modules', name), join(modules, name)];
    if (name === '@lockholm') cpSync(from, to, { recursive: true, verbatimSymlinks: true });
    else symlinkSync(from, to);
  }
}
