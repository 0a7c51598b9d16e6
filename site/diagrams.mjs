/** Draws each Graphviz file of docs/images/ as an SVG file beside it. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { instance } from '@viz-js/viz';
import { inRoot, root } from '../tools/bootstrap/project.mjs';

const graphviz = await instance();
for (const source of globSync('docs/images/*.dot', { cwd: root })) {
  const target = inRoot(source.replace(/\.dot$/, '.svg'));
  writeFileSync(target, graphviz.renderString(readFileSync(inRoot(source), 'utf8'), { format: 'svg' }));
  console.log(`Wrote ${target}`);
}
