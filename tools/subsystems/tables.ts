/** The table of packages in ARCHITECTURE.md, and the tables of the code to audit in SECURITY.md. */
import { globSync } from 'node:fs';
import { dirname } from 'node:path';
import { inRoot } from '../bootstrap/project.mjs';
import { readManifest } from '../imports/resolve.ts';
import { parseFile } from '../processes/imports.ts';
import { auditedCode, packageGroups } from './subsystems.ts';

function filesIn(directory: string): readonly string[] {
  const files = globSync(`${directory}**/*.ts`, { cwd: inRoot('src') });
  if (files.length === 0)
    throw new Error(`src/${directory} has no code. Update tools/subsystems/subsystems.ts`);
  return files;
}

/** Returns the number of lines without comments. It is rounded up, so that few commits change it. */
function describeSize(files: readonly string[]): string {
  const lines = files.reduce((sum, file) => sum + parseFile(file).lines, 0);
  return (Math.ceil(lines / 1000) * 1000).toLocaleString('en-US');
}

const row = (...cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
const header = (...cells: readonly string[]): string => `${row(...cells)}\n|${'---|'.repeat(cells.length)}`;

/** Returns the Markdown table of the packages. Throws if a package is in no group. */
export function packageTable(): string {
  const grouped = Object.values(packageGroups).flat();
  for (const name of globSync('*/package.json', { cwd: inRoot('src') }).map(dirname))
    if (!grouped.includes(name))
      throw new Error(
        `Add ${name} to a group in tools/subsystems/subsystems.ts and docs/images/packages.dot`,
      );

  const rows = Object.entries(packageGroups).flatMap(([group, names]) =>
    names.map((name, index) =>
      row(
        index === 0 ? `**${group}**` : '',
        `[\`${name}\`](src/${name}/README.md)`,
        readManifest(name).description ?? '',
        describeSize(filesIn(`${name}/`)),
      ),
    ),
  );
  return [header('Group', 'Package', 'Purpose', 'Lines'), ...rows].join('\n');
}

/** Returns a Markdown table for each kind of code to audit. */
export function auditTables(): string {
  const tables = Object.entries(auditedCode).map(([kind, parts]) => {
    const rows = parts.map(([role, directories]) => {
      const paths = directories.map((directory) => `\`${directory}\``).join(', ');
      return row(role, paths, describeSize(directories.flatMap(filesIn)));
    });
    return [header(kind, 'In `src/`', 'Lines'), ...rows].join('\n');
  });
  return tables.join('\n\n');
}
