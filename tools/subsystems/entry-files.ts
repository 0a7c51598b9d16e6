/**
 * Reads the interfaces of the directories in src/. A directory is *closed* if its README has a section "Entry
 * files". The first column of that section's table lists the only files that other code in src/ may import.
 */
import { globSync, readFileSync } from 'node:fs';
import { inRoot } from '../bootstrap/project.mjs';

/** Maps each closed directory, such as `keys/hsm/`, to its entry files. All paths are relative to src/. */
export type EntryFiles = ReadonlyMap<string, readonly string[]>;

export function readEntryFiles(): EntryFiles {
  const entryFiles = new Map<string, readonly string[]>();
  for (const readme of globSync('**/README.md', { cwd: inRoot('src') }).sort()) {
    const sections = readFileSync(inRoot('src', readme), 'utf8').split(/^## /m);
    const section = sections.find((text) => text.startsWith('Entry files\n'));
    if (section === undefined) continue;
    const directory = readme.slice(0, -'README.md'.length);
    const files = [...section.matchAll(/^\| \[?`([\w./-]+\.ts)`/gm)].map(([, file]) => `${directory}${file}`);
    entryFiles.set(directory, files);
  }
  return entryFiles;
}
