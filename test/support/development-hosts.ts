/** The samples of hosts, seals and HSMs that a development version wrote: vectors/development/hosts.md. */
import { chmodSync, cpSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

type Sample = 'key-host' | 'hsm-host' | 'volume-host' | 'plain-seal' | 'hsm-store' | 'hsm-backup';

export const developmentSample = (name: Sample): string =>
  join(import.meta.dirname, '..', 'vectors', 'development', 'hosts', name);

/** Returns the path itself, and all paths below it. */
const pathsIn = (path: string): readonly string[] => [
  path,
  ...(statSync(path).isDirectory() ? readdirSync(path).flatMap((name) => pathsIn(join(path, name))) : []),
];

/** Copies a sample to `target` with private modes, which git does not store. Returns `target`. */
export function copySample(name: Sample, target: string): string {
  cpSync(developmentSample(name), target, { recursive: true });
  for (const path of pathsIn(target)) chmodSync(path, statSync(path).isDirectory() ? 0o700 : 0o600);
  return target;
}

/** Returns the names and contents of everything in a folder, to show that a command has changed nothing. */
export const contentsOf = (folder: string): ReadonlyMap<string, string> =>
  new Map(pathsIn(folder).map((path) => [path, statSync(path).isFile() ? readFileSync(path, 'base64') : '']));
