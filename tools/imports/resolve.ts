/**
 * Finds the file that an import names. Every tool and test that follows imports uses this resolver, so that
 * none of them stops at the border of a package. All paths are relative to the clone's root.
 */
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { inRoot } from '../bootstrap/project.mjs';

/** Returns the text of a file. Tests pass a function that returns changed files. */
export type ReadFile = (path: string) => string;

const texts = new Map<string, string>();

export const readProjectFile: ReadFile = (path) =>
  texts.getOrInsertComputed(path, () => readFileSync(inRoot(path), 'utf8'));

/** The package in `src/NAME/` is called `@lockholm/NAME`. */
export const SCOPE = '@lockholm/';

export interface Manifest {
  readonly name: string;
  readonly description?: string;
  readonly private?: boolean;
  /** Maps `.` and subpaths such as `./errors` to files such as `./errors.ts`. */
  readonly exports?: Readonly<Record<string, string>>;
  readonly dependencies?: Readonly<Record<string, string>>;
}

const manifests = new Map<string, Manifest>();

/** Returns the manifest of `src/NAME/`. Throws if there is none. */
export const readManifest = (name: string, read = readProjectFile): Manifest =>
  manifests.getOrInsertComputed(read(`src/${name}/package.json`), (text) => JSON.parse(text));

/** Returns the package that a specifier such as `@noble/curves/nist.js` names. */
export const packageOf = (specifier: string): string =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

/**
 * Returns the project's file that `from` imports with `specifier`, or undefined for a module of Node or of a
 * third party.
 *
 * @throws If the specifier names a package in src/ that does not exist, or does not export that subpath.
 */
export function resolveImport(from: string, specifier: string, read = readProjectFile): string | undefined {
  if (specifier.startsWith('.')) return posix.join(posix.dirname(from), specifier);
  if (!specifier.startsWith(SCOPE)) return undefined;
  const scoped = packageOf(specifier);
  const name = scoped.slice(SCOPE.length);
  const file = readManifest(name, read).exports?.[`.${specifier.slice(scoped.length)}`];
  if (file === undefined)
    throw new Error(`${from} imports ${specifier}, which src/${name}/package.json does not export`);
  return posix.join('src', name, file);
}
