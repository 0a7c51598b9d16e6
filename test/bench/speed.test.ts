import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { projectPath } from '../../bench/harness/paths.ts';
import { renderChart } from '../../bench/speed/chart.ts';
import type { Results } from '../../bench/speed/results.ts';
import { renderTables } from '../../bench/speed/tables.ts';

const read = (path: string): string => readFileSync(projectPath(path), 'utf8');

test('the published chart and tables show the saved results', () => {
  const results: Results = JSON.parse(read('docs/images/speed.json'));
  assert.equal(read('docs/images/speed.svg'), renderChart(results));

  const printed = renderTables(results).split('\n');
  const workloads = results.samples.map(({ workload }) => workload);
  for (const page of ['README.md', 'docs/deployment/sizing.md', 'docs/internals/measurements.md']) {
    const rows = read(page)
      .split('\n')
      .filter((line) => / (requests|MiB)\/s \|/.test(line))
      .filter((line) => ['', ...workloads].some((workload) => line.startsWith(`| ${workload} |`)));
    assert.notEqual(rows.length, 0, page);
    for (const row of rows)
      assert.ok(printed.includes(row), `${page} has a row that was not measured: ${row}`);
  }
});
