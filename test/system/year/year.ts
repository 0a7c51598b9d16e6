/**
 * A year of service: an installation that `lockholm init` has made, three tenants, and now and then a
 * mishap or a disaster. soak.ts runs this file under the year's clock, in an empty folder.
 *
 * A day has two skips of twelve hours, because the server would take a longer one for a jump of its clock.
 * After each, the server does the chores that have become due. The tenants then work, and check a sample of
 * what they keep. After a disaster, and at the end, they check all of it.
 *
 * The seed decides the work and the disasters. It does not decide key material or the timing of processes.
 */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DAY_MS } from '../../../src/base/clock.ts';
import { type Random, seeded } from '../../support/random.ts';
import { descendantsOf, kill } from '../chaos/processes.ts';
import { root } from '../clients/environment.ts';
import { attendToAlerts, fired } from './alerts.ts';
import { checkAges, checkRetention, runDrills, runOperatorChecks } from './chores.ts';
import { awaitIdle, HOUR_MS, realTime, skip } from './clock.ts';
import { type Customer, startCustomer } from './customer.ts';
import { disasters } from './disasters.ts';
import { mishaps } from './mishaps.ts';
import { Nodes } from './nodes.ts';
import { OneServer } from './one-server.ts';
import { options, periods } from './options.ts';
import { drawSamples } from './plot.ts';
import {
  bytesIn,
  checkGrowth,
  measureParts,
  memoryOf,
  openFilesOf,
  type Sample,
  totalOf,
} from './resources.ts';
import { Tenant } from './tenant.ts';

const lastDay = Number(options.days);
const random = seeded(`year ${options.seed}`);
/** Mishaps have randomness of their own, so that they do not move the disasters. */
const luck = seeded(`mishaps ${options.seed}`);
const site = options.nodes ? new Nodes() : new OneServer();
const results = join(root, 'test', '.cache', `year-${options.seed}${options.nodes ? '-nodes' : ''}`);
const customers: Customer[] = [];
const samples: Sample[] = [];
const began = Date.now();
const today = (): number => Math.floor((Date.now() - began) / DAY_MS);

const causesOf = (error: unknown): readonly string[] =>
  error instanceof Error ? [error.message, ...(error.cause ? causesOf(error.cause) : [])] : [String(error)];

function exit(code: number): never {
  descendantsOf(process.pid).slice(1).forEach(kill);
  process.exit(code);
}

let failures = 0;
let lastDisaster = '';

/** Runs a step, whose name says what must hold. */
async function step(name: string, run: () => unknown): Promise<void> {
  try {
    await run();
  } catch (error) {
    const when = `day ${today()} (${new Date().toISOString()})${lastDisaster}`;
    console.error(`Seed ${options.seed} failed on ${when}: ${[name, ...causesOf(error)].join('\n  ')}`);
    if (!options['keep-going'] || customers.length === 0) exit(1);
    failures++;
  }
}

const forEachCustomer = (run: (customer: Customer) => Promise<unknown>) => Promise.all(customers.map(run));

async function settle(): Promise<void> {
  await step('every alert needs a person, and its step ends it', () => attendToAlerts(site));
  await step('the backup and the jobs keep up', () => site.awaitBackup());
  for (const { tenant } of customers) tenant.reconnect();
}

const checkHoldings = (isWhole: boolean) =>
  step('what was acknowledged is there, what was revoked is refused, and what is due is done', () =>
    forEachCustomer(async ({ tenant, holdings }) => {
      const some = <T>(all: readonly T[]) => (isWhole || all.length === 0 ? all : [tenant.random.pick(all)]);
      for (const each of holdings) await each.check(some, isWhole);
    }),
  );

const checkLogs = () =>
  step('tenants’ checks pass', () => forEachCustomer(({ tenant }) => tenant.checkLog()));

async function takeSample(): Promise<void> {
  const operator = site.machines.flatMap(({ processes }) => processes);
  const machines = customers.map(({ tenant }) => tenant.machine);
  const tenants = machines.flatMap(({ processes }) => processes);
  const { data, changeFeed, backup } = await site.measureDisks();
  const { parts, newHashes, snapshots } = await measureParts(site.storage);
  const kept = customers.flatMap(({ objects, volume, archive, drafts }) => [
    objects,
    volume,
    archive,
    drafts,
  ]);
  const sample: Sample = {
    day: today(),
    memory: memoryOf(operator),
    openFiles: openFilesOf(operator),
    data: totalOf(data),
    changeFeed,
    backup,
    newHashes,
    restOfBackup: backup - snapshots * newHashes,
    live: kept.reduce((sum, { liveBytes }) => sum + liveBytes, 0),
    tenantMemory: memoryOf(tenants),
    tenantOpenFiles: openFilesOf(tenants),
    tenantData: bytesIn(...machines.map(({ folder }) => folder)),
  };
  if (samples.push(sample) === 1) {
    writeFileSync(`${results}.tsv`, `${Object.keys(sample).join('\t')}\n`);
    writeFileSync(`${results}-parts.tsv`, 'day\tpart\tbytes\n');
  }
  const lines = [...data, ...parts].map((part) => `${sample.day}\t${part.join('\t')}\n`);
  appendFileSync(`${results}-parts.tsv`, lines.join(''));
  appendFileSync(`${results}.tsv`, `${Object.values(sample).join('\t')}\n`);
  writeFileSync(`${results}.svg`, drawSamples(samples));
}

function report(what: string): void {
  const { memory = 0, openFiles = 0, data = 0, backup = 0 } = samples.at(-1) ?? {};
  const [inMemory, onDisk, inBackup] = [memory, data, backup].map((bytes) => Math.round(bytes / 2 ** 20));
  console.log(
    `day ${today()} of ${lastDay}, ${Math.round(realTime() / 1000)} s: ${inMemory} MiB of memory, ` +
      `${openFiles} open files, ${onDisk} MiB of data, ${inBackup} MiB of backup${what && `; ${what}`}`,
  );
}

/** Yields the names and values at random, and each once before any comes again. */
function* shuffled<T>(all: Readonly<Record<string, T>>, { below }: Random): Generator<[string, T], never> {
  for (;;)
    for (const deck = Object.entries(all); deck.length > 0; ) yield* deck.splice(below(deck.length), 1);
}

const nextDisasters = shuffled(disasters, random);
const nextMishaps = shuffled(mishaps, luck);

async function causeDisaster(): Promise<void> {
  const [name, happen] = nextDisasters.next().value;
  report(name);
  lastDisaster = `, after ${name} on day ${today()}`;
  await step('the steps of the guide work', () => happen(site, random.pick(customers)));
  await settle();
  await checkHoldings(true);
  await checkLogs();
}

async function passDay(): Promise<void> {
  for (const _half of ['night', 'morning']) {
    await skip(12 * HOUR_MS);
    await settle();
  }
}

async function passDayWithMishap(): Promise<void> {
  const [name, happen] = nextMishaps.next().value;
  report(name);
  await step(`${name} is made good`, async () => {
    const makeGood = await happen(site, luck.pick(customers), luck);
    await passDay();
    await makeGood();
  });
}

/** `count` is the number of days on which the server has run. */
async function liveOneDay(count: number, hasMishap: boolean): Promise<void> {
  await (hasMishap ? passDayWithMishap() : passDay());
  await awaitIdle();
  await takeSample();
  await step('memory, open files and disk follow the live data', () => checkGrowth(samples));
  await step('keys and certificates rotate, and backups expire', () => checkAges(site));
  await step('the tenants’ calls succeed', () =>
    forEachCustomer(async ({ holdings }) => {
      for (const each of holdings) await each.work(count);
    }),
  );
  await checkHoldings(false);
  const { tenant } = random.pick(customers);
  if (count % periods.tenantCheck === 0) await step('the audit log expires', () => checkRetention(tenant));
  if (count % periods.tenantCheck === 0) await checkLogs();
  if (count % periods.operatorCheck === 0)
    await step('the operator’s checks pass', () => runOperatorChecks(site));
  if (count % periods.drill === 0) await step('the drills pass', () => runDrills(site, tenant));
}

async function liveOneYear(): Promise<void> {
  mkdirSync(join(results, '..'), { recursive: true });
  await step('the setup', async () => {
    await site.setUp();
    for (const [i, name] of ['shop', 'clinic', 'bank'].slice(0, Number(options.tenants)).entries())
      customers.push(await startCustomer(new Tenant(name, i + 1, site, seeded(`${name} ${options.seed}`))));
  });
  await checkLogs();
  const pause = (): number => 1 + random.below(2 * Number(options['disaster-days']) - 1);
  // A day lies between two mishaps, so that the backup has what the first has brought back.
  const calm = (): number => 2 + luck.below(Number(options['disaster-days']));
  for (let count = 1, disasterAt = pause(), mishapAt = calm(); today() < lastDay; count++) {
    await liveOneDay(count, count === mishapAt);
    if (count === mishapAt) mishapAt += calm();
    if (count % 10 === 0) report('');
    if (count < disasterAt) continue;
    await causeDisaster();
    disasterAt += pause();
  }
  await checkHoldings(true);
  await checkLogs();
  await step('the operator’s checks pass', () => runOperatorChecks(site));
  for (const { tenant } of customers.slice(0, 1))
    await step('the drills pass', () => runDrills(site, tenant));
}

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => exit(failures > 0 ? 1 : 2));
await step('the year can continue', liveOneYear);
const alerts = [...fired].map(([kind, count]) => `${kind} ${count}`).join(', ') || 'none';
const retries = customers.reduce((sum, { tenant }) => sum + tenant.retries, 0);
report(`seed ${options.seed} has ${failures > 0 ? `failed ${failures} times` : 'passed'}`);
console.log(`Alerts: ${alerts}. Calls that were repeated: ${retries}. Samples: ${results}.tsv and .svg`);
exit(failures > 0 ? 1 : 0);
