/** The table of subsystems in ARCHITECTURE.md, and the tables of the code to audit in SECURITY.md. */
import { globSync } from 'node:fs';
import { inRoot } from '../bootstrap/project.mjs';
import { parseFile } from '../processes/imports.ts';
import { readEntryFiles } from './entry-files.ts';
import { auditedCode, type Subsystem, sharedLibraries, subsystemGroups } from './subsystems.ts';

/** A subsystem with more entry files gets a link to their list, and one with more dependencies a summary. */
const MAX_LISTED = 10;

const subsystems = Object.values(subsystemGroups).flat();
const innermostFirst = subsystems.toSorted(([, a], [, b]) => b.length - a.length);
const entryFiles = readEntryFiles();

function subsystemOf(file: string): Subsystem {
  const subsystem = innermostFirst.find(([, directory]) => file.startsWith(directory));
  if (subsystem === undefined)
    throw new Error(`src/${file} is in no subsystem of tools/subsystems/subsystems.ts`);
  return subsystem;
}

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

function describeEntryFiles(directory: string): string {
  if (directory.startsWith('service-registry/')) return '`index.ts`';
  const files = entryFiles.get(directory);
  if (files === undefined) return 'not listed';
  if (files.length > MAX_LISTED) return `[${files.length} files](src/${directory}README.md#entry-files)`;
  return files.map((file) => `\`${file.slice(directory.length)}\``).join(', ');
}

function describeDependencies(subsystem: Subsystem, files: readonly string[]): string {
  const imports = files
    .map((file) => parseFile(file))
    .flatMap(({ always, onDemand }) => [...always, ...onDemand]);
  const imported = new Set(imports.filter((path) => path.endsWith('.ts')).map(subsystemOf));
  const names = subsystems
    .filter((other) => imported.has(other) && other !== subsystem && !sharedLibraries.includes(other))
    .map(([name]) => name);
  return names.length > MAX_LISTED ? `${names.length} subsystems` : names.join(', ') || 'none';
}

const row = (...cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
const header = (...cells: readonly string[]): string => `${row(...cells)}\n|${'---|'.repeat(cells.length)}`;

function subsystemRow(subsystem: Subsystem): string {
  const [name, directory, purpose] = subsystem;
  const files = filesIn(directory).filter((file) => subsystemOf(file) === subsystem);
  return row(
    `${name}<br>\`${directory}\``,
    purpose,
    describeEntryFiles(directory),
    describeSize(files),
    describeDependencies(subsystem, files),
  );
}

/** Returns a Markdown table for each group of subsystems. */
export function subsystemTables(): string {
  const columns = header('Subsystem', 'Purpose', 'Entry files', 'Lines', 'Depends on');
  const tables = Object.entries(subsystemGroups).map(([group, members]) =>
    [`### ${group}`, '', columns, ...members.map(subsystemRow)].join('\n'),
  );
  return tables.join('\n\n');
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
