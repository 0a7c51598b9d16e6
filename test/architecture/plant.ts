/** Makes variants of the project that break a rule. They exist only in memory. */
import assert from 'node:assert/strict';
import { dirname, relative } from 'node:path/posix';
import { readManifest, SCOPE } from '../../tools/imports/resolve.ts';
import { type Project, project } from './import-graph.ts';

/** Returns the project with other texts for some of its files. */
function withFiles(changed: Readonly<Record<string, string>>, base = project): Project {
  for (const path of Object.keys(changed)) assert.ok(base.files.includes(path), `${path} does not exist`);
  return { files: base.files, read: (path) => changed[path] ?? base.read(path) };
}

/** Returns the project with an import at the end of the file `from`, and no other change. */
export const withSpecifier = (from: string, specifier: string, base = project): Project =>
  withFiles({ [from]: `${base.read(from)}import '${specifier}';\n` }, base);

/** Returns the project with more entries in a member of the manifest of `src/NAME/`. */
export function withManifest(
  name: string,
  member: 'dependencies' | 'exports',
  entries: Readonly<Record<string, string>>,
  base = project,
): Project {
  const manifest = readManifest(name, base.read);
  const text = JSON.stringify({ ...manifest, [member]: { ...manifest[member], ...entries } });
  return withFiles({ [`src/${name}/package.json`]: text }, base);
}

/**
 * Returns the project with an import of the file `to` in the file `from`. If `to` is in another package, the
 * import uses that package's name, and the package exports the file, as a developer would arrange it.
 */
export function withImport(from: string, to: string): Project {
  assert.ok(project.files.includes(to), `${to} does not exist`);
  const [, name = '', ...rest] = to.split('/');
  if (from.startsWith(`src/${name}/`) || !project.files.includes(`src/${name}/package.json`))
    return withSpecifier(from, `./${relative(dirname(from), to)}`);
  const exporting = withManifest(name, 'exports', { './planted': `./${rest.join('/')}` });
  return withSpecifier(from, `${SCOPE}${name}/planted`, exporting);
}
