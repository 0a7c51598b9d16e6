/** Adds up the results of the test files, as a table by folder and as Istanbul's HTML report. */
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import libCoverage, { type FileCoverage, type Totals } from 'istanbul-lib-coverage';
import libReport from 'istanbul-lib-report';
import reports from 'istanbul-reports';
import { inRoot } from '../bootstrap/project.mjs';
import type { Result } from './results.ts';
import { criticalFolders, hashOf, isWithin, lineStarts, listSources, pointsOf, textOf } from './source.ts';

/** Returns a file in Istanbul's format. The count of a point is the number of test files that reach it. */
function toIstanbul(path: string, results: readonly Result[]) {
  const counts = pointsOf(path).map(() => 0);
  for (const { sources } of results)
    if (sources[path]?.hash === hashOf(path))
      for (const index of sources[path].points) counts[index] = (counts[index] ?? 0) + 1;
  const lines = lineStarts(textOf(path));
  const position = (offset: number) => {
    const line = lines.findLastIndex((start) => start <= offset);
    return { line: line + 1, column: offset - (lines[line] ?? 0) };
  };
  const byIndex = (): Record<number, unknown> => ({});
  const file = {
    path,
    statementMap: byIndex(),
    s: byIndex(),
    fnMap: byIndex(),
    f: byIndex(),
    branchMap: byIndex(),
    b: byIndex(),
  };
  for (const [index, { kind, start, end, minus }] of pointsOf(path).entries()) {
    const loc = { start: position(start), end: position(minus ? start + 'if'.length : end) };
    if (kind === 'statement') {
      file.statementMap[index] = loc;
      file.s[index] = counts[index];
    } else if (kind === 'function') {
      file.fnMap[index] = { name: `line ${loc.start.line}`, decl: loc, loc };
      file.f[index] = counts[index];
    } else {
      file.branchMap[index] = { type: 'branch', loc, locations: [loc] };
      file.b[index] = [counts[index]];
    }
  }
  return libCoverage.createFileCoverage(file);
}

const criticalFolderOf = ({ path }: FileCoverage) => criticalFolders.find((folder) => isWithin(path, folder));

function folderOf(file: FileCoverage) {
  const depth = /^src\/(?:base|cli|keys|platform|server)\//.test(file.path) ? 3 : 2;
  return criticalFolderOf(file) ?? dirname(file.path).split('/', depth).join('/');
}

const printRow = (name: string, cells: readonly string[]) =>
  console.log(name.padEnd(36) + cells.map((cell) => cell.padStart(22)).join(''));
const COLUMNS = ['branches', 'statements', 'functions'] as const;

function printSum(name: string, files: readonly FileCoverage[]) {
  const sum = files.reduce((all, file) => all.merge(file.toSummary()), libCoverage.createCoverageSummary());
  const cell = ({ covered, total, pct }: Totals) => `${covered}/${total} ${pct.toFixed(1).padStart(5)} %`;
  printRow(
    name,
    COLUMNS.map((column) => cell(sum[column])),
  );
}

/** Prints the table and writes coverage/html/. Files that no test loads count too. */
export function report(results: readonly Result[]) {
  const files = listSources().map((path) => toIstanbul(path, results));
  const folders = Map.groupBy(files, folderOf);
  printRow('', COLUMNS);
  for (const folder of [...folders.keys()].sort())
    printSum(`${criticalFolders.includes(folder) ? '*' : ' '} ${folder}`, folders.get(folder) ?? []);
  printSum('* the marked folders', files.filter(criticalFolderOf));
  printSum('  all', files);
  const coverageMap = libCoverage.createCoverageMap();
  for (const file of files) coverageMap.addFileCoverage(file);
  const dir = inRoot('coverage', 'html');
  rmSync(dir, { recursive: true, force: true });
  reports.create('html').execute(libReport.createContext({ dir, coverageMap, sourceFinder: textOf }));
}
