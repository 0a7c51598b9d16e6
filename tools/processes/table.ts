/** The table of processes in docs/internals/processes.md. */
import { loadedFrom } from './imports.ts';
import { type Process, processes } from './processes.ts';

function rowOf({ name, entries, secrets, opens }: Process): string {
  const { files, packages } = loadedFrom(entries);
  const folders = new Set([...files.keys()].sort().map((path) => `\`${path.replace(/\/.*/, '/')}\``));
  const list = (items: readonly string[]): string => items.join(', ') || 'none';
  const cells = [name, secrets, list(opens), list([...folders]), list(packages)];
  return `| ${cells.join(' | ')} |`;
}

/** Returns the table in Markdown. */
export function processTable(): string {
  const table = [
    '| process | secrets that it sees | loads the code that decrypts or opens | parts of `src/` | packages |',
    '|---|---|---|---|---|',
    ...processes.map(rowOf),
  ];
  return table.join('\n');
}
