/** npm run bench: see harness/options.ts. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { buildCommit, type Comparison, compareGroup, compareStarts, renderComparison } from './against.ts';
import { custody } from './groups/custody.ts';
import { flood } from './groups/flood.ts';
import type { Group } from './groups/group.ts';
import { hostile } from './groups/hostile.ts';
import { hsm } from './groups/hsm.ts';
import { keyHost } from './groups/key-host.ts';
import { keyPairs } from './groups/key-pairs.ts';
import { device, keyStore } from './groups/key-store.ts';
import { kms } from './groups/kms.ts';
import { log } from './groups/log.ts';
import { pkcs11, signing } from './groups/pkcs11.ts';
import { policy } from './groups/policy.ts';
import { rekey } from './groups/rekey.ts';
import { s3 } from './groups/s3.ts';
import { s3Tls } from './groups/s3-tls.ts';
import { slowCalls } from './groups/slow-calls.ts';
import { volumes } from './groups/volumes.ts';
import { xks } from './groups/xks.ts';
import { type Choices, type Options, readOptions, UsageError, usage } from './harness/options.ts';
import { benchPath } from './harness/paths.ts';
import { currentMachine, type Report, type Table } from './harness/results.ts';
import { logProgress, Workbench } from './harness/workbench.ts';
import { renderReport } from './render.ts';
import { measureGroup } from './rounds.ts';

const groups: readonly Group[] = [
  kms,
  keyPairs,
  slowCalls,
  keyHost,
  keyStore,
  device,
  xks,
  hsm,
  pkcs11,
  signing,
  s3,
  s3Tls,
  rekey,
  volumes,
  policy,
  custody,
  log,
  hostile,
  flood,
];
const choices: Choices = Object.fromEntries(groups.map(({ name, contenders }) => [name, contenders]));

const isWanted = ({ name, operations }: Group, { options }: Workbench): boolean =>
  (options.groups?.includes(name) ?? true) &&
  operations.some((operation) => options.operations.includes(operation));

const measureAll = async (bench: Workbench): Promise<Report> => {
  const tables: Table[] = [];
  for (const group of groups.filter((each) => isWanted(each, bench))) {
    const measured = await bench.attempt(group.name, () => measureGroup(group, bench));
    if (measured === undefined) process.exitCode = 1;
    else tables.push(...measured);
  }
  const { seconds, rounds } = bench.options;
  return {
    date: new Date().toISOString(),
    machine: currentMachine(),
    options: { seconds, rounds },
    firstAnswerSeconds: bench.firstAnswerSeconds,
    skipped: bench.skipped,
    tables,
  };
};

const writeResults = (report: Report): string => {
  mkdirSync(benchPath('results'), { recursive: true });
  const path = benchPath('results', `${report.date.replaceAll(':', '-')}.json`);
  writeFileSync(path, `${JSON.stringify(report, null, 2)}\n`);
  return path;
};

/** Whether Lockholm or a yardstick had errors under load, which invalidates the figures. */
const hadErrors = ({ tables }: Report): boolean =>
  tables.some(({ group, rows }) => {
    const { ours = [], yardstick } = groups.find(({ name }) => name === group) ?? {};
    return rows.some(
      ({ contender, errors }) => errors > 0 && (contender === yardstick || ours.includes(contender)),
    );
  });

const closeOnSignal = (...benches: readonly Workbench[]): void => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, async () => {
      await Promise.all(benches.map((bench) => bench.close()));
      process.exit(130);
    });
  }
};

const compare = async (options: Options, commit: string): Promise<void> => {
  const now = new Workbench(options);
  // The other groups load code of the working tree into the benchmark's own processes.
  const wanted = [kms, keyPairs, keyHost, s3, s3Tls].filter((group) => isWanted(group, now));
  if (wanted.length === 0)
    throw new UsageError('--against compares operations of kms, key-pairs, key-host, s3 and s3-tls.');
  const checkout = await buildCommit(commit);
  const then = new Workbench(options, checkout);
  closeOnSignal(now, then);
  const comparisons: Comparison[] = [];
  for (const group of wanted) comparisons.push(...(await compareGroup(group, now, then)));
  const lines = [`Requests per CPU-second, as a share of ${commit}:`, ...comparisons.map(renderComparison)];
  const start = await compareStarts(checkout, options);
  const text = `${lines.join('\n  ')}\n${renderComparison(start)}`;
  console.log(options.json ? JSON.stringify([...comparisons, start], null, 2) : text);
};

const run = async (options: Options): Promise<void> => {
  const bench = new Workbench(options);
  closeOnSignal(bench);
  const report = await measureAll(bench);
  const path = writeResults(report);
  console.log(options.json ? JSON.stringify(report, null, 2) : renderReport(report));
  logProgress(`Written to ${path}`);
  if (hadErrors(report)) process.exitCode = 1;
};

try {
  const options = readOptions(process.argv.slice(2), choices);
  if (options === undefined) console.log(usage(choices));
  else if (options.against !== undefined) await compare(options, options.against);
  else await run(options);
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`${error.message}\n\n${usage(choices)}`);
  process.exitCode = 2;
}
