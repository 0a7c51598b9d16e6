/** The imports between the project's files. All paths are relative to the clone's root. */
import { dirname } from 'node:path/posix';
import { type ReadFile, readManifest, resolveImport, SCOPE } from '../../tools/imports/resolve.ts';
import { parseFile } from '../../tools/processes/imports.ts';
import { importsOf, projectFiles, read } from './source.ts';

/** The project's files, or a variant of them that exists only in memory. */
export interface Project {
  readonly files: readonly string[];
  readonly read: ReadFile;
}

export const project: Project = { files: projectFiles(), read };

/** The names of the packages in src/, such as `base`. */
export const packageNames: readonly string[] = project.files.flatMap(
  (path) => /^src\/([^/]+)\/package\.json$/.exec(path)?.[1] ?? [],
);

/** Returns the dependencies of the package `src/NAME/`, and those of the packages in src/ that it needs. */
export function neededBy(name: string, { read } = project): readonly string[] {
  const dependenciesOf = (each: string) => Object.keys(readManifest(each, read).dependencies ?? {});
  const needed = new Set(dependenciesOf(name));
  for (const other of needed)
    if (other.startsWith(SCOPE))
      for (const next of dependenciesOf(other.slice(SCOPE.length))) needed.add(next);
  return [...needed];
}

/** The folders of the package `server` and of all packages that it needs, such as `src/kms/`. */
export const serverFolders: readonly string[] = [`${SCOPE}server`, ...neededBy('server')].flatMap((name) =>
  name.startsWith(SCOPE) ? `src/${name.slice(SCOPE.length)}/` : [],
);

/** The folders of the services that the server runs, such as `src/iam/sts/`. Inner folders come first. */
export const serviceFolders: readonly string[] = parseFile('service-registry/index.ts')
  .always.map((file) => `src/${dirname(file)}/`)
  .toSorted((a, b) => b.length - a.length);

export type Edge = readonly [from: string, to: string];

export const isInAny = (path: string, prefixes: readonly string[]): boolean =>
  prefixes.some((prefix) => path.startsWith(prefix));

/** Returns the TypeScript files whose paths begin with one of the prefixes. Throws if a prefix has none. */
export const codeIn = ({ files }: Project, ...prefixes: readonly string[]): readonly string[] =>
  prefixes.flatMap((prefix) => {
    const found = files.filter((path) => path.startsWith(prefix) && /\.tsx?$/.test(path));
    if (found.length === 0) throw new Error(`No code is in ${prefix}. Has it moved?`);
    return found;
  });

/** Returns each import of the files with its specifier, including imports of types and dynamic imports. */
export const specifiersIn = (project: Project, ...prefixes: readonly string[]): readonly Edge[] =>
  codeIn(project, ...prefixes).flatMap((path) =>
    importsOf(project.read(path)).map((specifier) => [path, specifier] as const),
  );

/** Like `specifiersIn`, but returns the imported files, and leaves out Node and third parties. */
export const importEdges = (project: Project, ...prefixes: readonly string[]): readonly Edge[] =>
  specifiersIn(project, ...prefixes).flatMap(([from, specifier]) => {
    const to = resolveImport(from, specifier, project.read);
    return to === undefined ? [] : [[from, to] as const];
  });

/**
 * Returns the imports that Node follows when it loads these files of src/: neither those of types nor dynamic
 * ones. An edge ends at a file, or at the name of a third-party package.
 */
export function staticImports({ read }: Project, files: readonly string[]): readonly Edge[] {
  const loaded = new Set(files);
  const edges: Edge[] = [];
  for (const from of loaded)
    for (const name of parseFile(from.slice('src/'.length), read).always) {
      const isFile = name.endsWith('.ts');
      if (isFile) loaded.add(`src/${name}`);
      edges.push([from, isFile ? `src/${name}` : name]);
    }
  return edges;
}

/** Returns the cycles in a directed graph, each as `a -> b -> a`. */
export function findCycles(edges: readonly Edge[]): string[] {
  const graph = Map.groupBy(edges, ([from]) => from);
  const done = new Set<string>();
  const cycles = new Set<string>();
  const visit = (node: string, trail: readonly string[]): void => {
    if (trail.includes(node)) cycles.add([...trail.slice(trail.indexOf(node)), node].join(' -> '));
    if (done.has(node) || trail.includes(node)) return;
    for (const [, next] of graph.get(node) ?? []) visit(next, [...trail, node]);
    done.add(node);
  };
  for (const node of graph.keys()) visit(node, []);
  return [...cycles];
}

/**
 * Shortens both paths of an import to the entries of their closest common directory. For example, an import
 * of `a/c/y.ts` by `a/b/x.ts` becomes an import of `a/c` by `a/b`.
 */
export function betweenSiblings([from, to]: Edge): Edge {
  const [fromParts, toParts] = [from.split('/'), to.split('/')];
  const length = fromParts.findIndex((part, index) => part !== toParts[index]) + 1;
  return [fromParts.slice(0, length).join('/'), toParts.slice(0, length).join('/')];
}
