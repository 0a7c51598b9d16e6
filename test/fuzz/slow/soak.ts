/**
 * npm run soak -- slow: searches for inputs that make a parser slow (docs/internals/testing.md#slow-inputs).
 * It exits with 1 if it finds any.
 *
 *   --minutes N    how long to search; 60 by default
 *   --seed TEXT    the seed of the mutations; the current time by default
 *   --only REGEX   only the parsers whose names match
 *   --out FOLDER   where to save inputs; a folder in the system's temporary folder by default
 *   FILE...        replays saved inputs instead of searching
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { seeded } from '../../support/random.ts';
import { Meter } from './meter.ts';
import { type Sample, Search } from './search.ts';
import { targets } from './targets.ts';

const MINUTE_MS = 60_000;
/** Each input is charged at least this, so that parsers that are always fast get less of the time. */
const MIN_CHARGE_MS = 3;

const { values: options, positionals: files } = parseArgs({
  allowPositionals: true,
  options: {
    minutes: { type: 'string', default: '60' },
    seed: { type: 'string', default: String(Math.floor(Date.now() / 1000)) },
    only: { type: 'string', default: '' },
    out: { type: 'string' },
  },
});
using meter = new Meter();

function start(name: string) {
  const target = targets[name] ?? assert.fail(`There is no parser "${name}".`);
  const search = new Search(target, (input) => meter.measure(name, input), seeded(`${options.seed} ${name}`));
  return { name, search, share: Math.sqrt(target.seeds.length), chargedMs: 0 };
}

const describe = (name: string, { input, outcome, ms, detail }: Sample): string =>
  `${name}: ${input.length} bytes, ${outcome}, ${detail ?? `${ms.toFixed(1)} ms`}`;

function save(file: string, parser: string, { input }: Sample): string {
  options.out ??= mkdtempSync(join(tmpdir(), 'slow-inputs-'));
  mkdirSync(options.out, { recursive: true });
  const path = join(options.out, file);
  writeFileSync(path, JSON.stringify({ parser, latin1: input.toString('latin1') }));
  return path;
}

/** Returns the number of inputs that are still findings. */
async function replay(): Promise<number> {
  let findings = 0;
  for (const file of files) {
    const { parser, latin1 } = JSON.parse(readFileSync(file, 'utf8'));
    const { search } = start(parser);
    const finding = await search.check(Buffer.from(latin1, 'latin1'));
    if (finding) findings++;
    const sample = finding ?? search.costliest ?? assert.fail();
    console.log(`${finding ? 'FINDING' : 'ok'} ${describe(parser, sample)} (${file})`);
  }
  return findings;
}

/** Returns the number of findings. */
async function searchAll(): Promise<number> {
  const all = Object.keys(targets)
    .filter((name) => name.match(options.only))
    .map(start);
  assert(all.length > 0, '--only matches no parser.');
  assert(Number(options.minutes) > 0, '--minutes must be a positive number.');
  console.log(`Searching ${all.length} parsers for ${options.minutes} minutes with seed ${options.seed}.`);
  let findings = 0;
  await meter.start();
  const began = performance.now();
  const minutes = () => (performance.now() - began) / MINUTE_MS;
  const showProgress = (): void => {
    const inputs = all.reduce((sum, { search }) => sum + search.inputs, 0);
    console.log(`${minutes().toFixed(1)} min: ${inputs} inputs, ${findings} findings`);
  };
  using _progress = setInterval(showProgress, MINUTE_MS);
  while (minutes() < Number(options.minutes)) {
    const open = all.filter(({ search }) => !search.isOver);
    if (open.length === 0) break;
    const next = open.reduce((a, b) => (a.chargedMs <= b.chargedMs ? a : b));
    const before = performance.now();
    const finding = await next.search.step();
    next.chargedMs += Math.max(MIN_CHARGE_MS, performance.now() - before) / next.share;
    if (finding === undefined) continue;
    const path = save(`${options.seed}-${++findings}.json`, next.name, finding);
    console.log(`FINDING ${describe(next.name, finding)} (median ${next.search.medianMs.toFixed(2)} ms)`);
    console.log(`  Replay: npm run soak -- slow ${path}`);
  }
  console.log('The costliest input of each parser:');
  for (const { name, search } of all)
    if (search.costliest) console.log(`  ${describe(name, search.costliest)}, of ${search.inputs} inputs`);
  showProgress();
  return findings;
}

process.exitCode = (await (files.length > 0 ? replay() : searchAll())) > 0 ? 1 : 0;
