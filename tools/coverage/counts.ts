/** Reduces V8's counts, for source files and for bundles, to the points of src/ that were reached. */
import type { Profiler } from 'node:inspector';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eachMapping, TraceMap } from '@jridgewell/trace-mapping';
import { root } from '../bootstrap/project.mjs';
import {
  cached,
  isFunction,
  lineStarts,
  pointsOf,
  type RecoveryPoint,
  type Span,
  textOf,
  walk,
} from './source.ts';

/** Maps each source file to the counts of its points. */
export type Totals = Map<string, number[]>;

/** Maps the offsets of a source file to those of a bundle. */
type Offsets = Map<number, number>;

const pathOf = (url: string) => relative(root, fileURLToPath(url));

/** Returns, for each source file in a bundle, a map from its offsets to those of the bundle. */
function readSourceMap(url: string) {
  const sources = new Map<string, Offsets>();
  const text = textOf(`${pathOf(url)}.map`);
  if (text === '') return sources;
  const bundleLines = lineStarts(textOf(pathOf(url)));
  const open = cached((source: string) => {
    const path = source.endsWith('.ts') ? pathOf(source) : '';
    if (!path.startsWith('src/')) return undefined;
    return { lines: lineStarts(textOf(path)), offsets: sources.getOrInsert(path, new Map()) };
  });
  eachMapping(new TraceMap(text, url), (mapping) => {
    if (mapping.source === null) return;
    const file = open(mapping.source);
    file?.offsets.getOrInsert(
      (file.lines[mapping.originalLine - 1] ?? 0) + mapping.originalColumn,
      (bundleLines[mapping.generatedLine - 1] ?? 0) + mapping.generatedColumn,
    );
  });
  return sources;
}

/** Returns the offset of a span in its script, or undefined if the bundler dropped it. */
function locate({ start, end }: Span, offsets: Offsets | undefined) {
  if (!offsets) return start;
  for (let at = start; at < end; at++) if (offsets.has(at)) return offsets.get(at);
  return undefined;
}

/**
 * Returns a function from V8's functions to pairs of a site and its count. A site has an offset `at` in
 * `text`.
 */
export function createReducer<Site extends { readonly at: number | undefined }>(
  text: string,
  sites: readonly Site[],
) {
  const bodies: Span[] = [];
  if (sites.length > 0)
    walk(text, (node) => isFunction(node) && bodies.push({ start: node.body.start, end: node.end }));
  // V8 omits functions that did not run. A site must not inherit the count of the code around its function.
  const ownerEnds = new Uint32Array(text.length);
  for (const { start, end } of bodies) ownerEnds.fill(end, start, end);
  const byOwner = Map.groupBy(sites, ({ at }) => (at === undefined ? undefined : ownerEnds[at]));
  return (functions: readonly Profiler.FunctionCoverage[]) => {
    const byEnd = Map.groupBy(functions, ({ ranges }) => ranges[0]?.endOffset);
    return [[0, functions] as const, ...byEnd].flatMap(([end, owners]) => {
      const ranges = owners.flatMap((owner) => owner.ranges);
      const count = (at: number | undefined) =>
        at === undefined
          ? 0
          : (ranges.findLast((range) => range.startOffset <= at && at < range.endOffset)?.count ?? 0);
      return (byOwner.get(end) ?? []).map((site) => [site, count(site.at)] as const);
    });
  };
}

const reducerOf = cached((url: string) => {
  const script = pathOf(url);
  const sources: [string, Offsets?][] = script.endsWith('.ts') ? [[script]] : [...readSourceMap(url)];
  const sites = sources.flatMap(([path, offsets]) => {
    const located: (number | undefined)[] = [];
    // A statement that the bundler dropped, such as an inlined constant, counts as the one before it.
    for (const point of pointsOf(path)) located.push(locate(point, offsets) ?? located[point.after ?? -1]);
    return located.map((at, index) => ({ path, index, at }));
  });
  return createReducer(textOf(script), sites);
});

/** Adds one of the probe's files to `totals`. */
export function addCounts(totals: Totals, scripts: readonly Profiler.ScriptCoverage[]) {
  for (const { url, functions } of scripts)
    for (const [{ path, index }, count] of reducerOf(url)(functions)) {
      const counts = totals.getOrInsert(path, []);
      counts[index] = (counts[index] ?? 0) + count;
    }
}

/**
 * Returns the indexes of the points that were reached. After an early return, V8 lowers the count only as far
 * as the next `?` or `&&`, and reports the rest of the block as run. So each count is limited to that of the
 * statement before.
 */
export function selectReached(points: readonly RecoveryPoint[], counts: readonly number[]) {
  const limited: number[] = [];
  for (const [index, { after = -1, minus = -1, isUncounted }] of points.entries()) {
    const count = counts[index];
    if (count === undefined) continue;
    const limit = limited[after] ?? count;
    limited[index] = (isUncounted ? limit : Math.min(count, limit)) - (limited[minus] ?? 0);
  }
  return limited.flatMap((count, index) => (count > 0 ? [index] : []));
}
