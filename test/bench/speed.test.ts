import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { projectPath } from '../../bench/harness/paths.ts';
import { renderChart } from '../../bench/speed/chart.ts';
import type { Results } from '../../bench/speed/results.ts';
import { renderPages } from '../../bench/speed/tables.ts';

const read = (path: string): string => readFileSync(projectPath(path), 'utf8');

test('the published chart and tables show the saved results', () => {
  const results: Results = JSON.parse(read('docs/images/speed.json'));
  assert.equal(read('docs/images/speed.svg'), renderChart(results));
  for (const [path, text] of renderPages(results)) assert.equal(readFileSync(path, 'utf8'), text, path);
});
