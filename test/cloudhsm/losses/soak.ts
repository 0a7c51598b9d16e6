/**
 * Runs random sequences of key creations, backups, restarts, losses and restores:
 * `npm run soak -- hsm-losses [--minutes N] [--seed N]`. After each recovery every key must decrypt, unless
 * no intact copy of it was left and Lockholm said so.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Random, seeded } from '../../support/random.ts';
import { checkKeys, type Loss, losses, recover, takeSnapshot } from './losses.ts';
import { PLACES, Site, type StoreKey } from './site.ts';

const STEPS = 24;
const say = (line: string) => process.stdout.write(`${line}\n`);

class Sequence {
  recoveries = 0;
  readonly #site: Site;
  readonly #random: Random;
  #keys: readonly StoreKey[] = [];
  /** The keys in each backup that the sequence has made, by backup id. */
  readonly #backups = new Map<string, readonly StoreKey[]>();
  #hasSnapshot = false;

  constructor(site: Site, random: Random) {
    this.#site = site;
    this.#random = random;
  }

  async step(): Promise<void> {
    const site = this.#site;
    const step = this.#random.pick([
      'key',
      'key',
      'key',
      'backup',
      'snapshot',
      'restart',
      'loss',
      'loss',
      'loss',
    ]);
    if (step === 'loss') return this.#loseAndRecover();
    say(`  ${step}`);
    if (step === 'key') this.#keys = [...this.#keys, await site.createKey()];
    if (step === 'backup') this.#backups.set(await site.backUp(), this.#keys);
    if (step === 'snapshot') await takeSnapshot(site);
    if (step === 'restart') await this.#restart().then(() => site.succeed('lockholm key-store unlock vault'));
    this.#hasSnapshot ||= step === 'snapshot';
  }

  async #restart(): Promise<void> {
    await this.#site.stopServer();
    await this.#site.startServer();
    await this.#site.awaitHsms(
      'the restart',
      ({ StateCode }) => StateCode !== 'MACHINE_UNAVAILABLE' && StateCode !== 'STARTING',
    );
  }

  #isPossible(loss: Loss): boolean {
    const { place, hasBackup } = this.#site;
    if (loss.startsWith('the machine is reverted')) return this.#hasSnapshot;
    // Without a continuous backup, nothing is left of the operator's host to restore from.
    if (loss === 'the machine is destroyed')
      return place === 'a tenant’s host' || (place !== 'the server' && hasBackup);
    return true;
  }

  async #loseAndRecover(): Promise<void> {
    const site = this.#site;
    const loss = this.#random.pick((Object.keys(losses) as Loss[]).filter((each) => this.#isPossible(each)));
    const isRestarted = loss !== 'the machine is destroyed' && this.#random.below(3) === 0;
    say(`  ${loss}${isRestarted ? ', and the server restarts' : ''}`);
    await losses[loss](site);
    if (isRestarted) await this.#restart();
    const folder = loss === 'the machine is destroyed' ? site.path('copies') : site.backupsFolder;
    const saved = [...this.#backups].flatMap(([id, keys]) => (existsSync(join(folder, id)) ? keys : []));
    const hasAll = site.hasBackup || loss === 'one HSM is altered';
    const transcript = await recover(site);
    this.#keys = await checkKeys(site, this.#keys, (key) => hasAll || saved.includes(key), transcript);
    assert.equal((await site.hsms()).filter(({ State }) => State === 'ACTIVE').length, 2, transcript);
    // A machine that was marked as lost is refused if it returns.
    if (loss === 'the machine is destroyed') this.#hasSnapshot = false;
    this.recoveries += 1;
  }
}

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '20' }, seed: { type: 'string', default: '1' } },
});
const end = performance.now() + Number(values.minutes) * 60_000;
let recoveries = 0;
for (let seed = Number(values.seed); performance.now() < end; seed++) {
  const site = await Site.start(PLACES[seed % PLACES.length] ?? assert.fail(), seed % 2 === 1);
  say(`seed ${seed}: on ${site.place}, ${site.hasBackup ? 'with' : 'without'} a continuous backup`);
  const sequence = new Sequence(site, seeded(`hsm losses ${seed}`));
  try {
    for (let step = 0; step < STEPS && performance.now() < end; step++) await sequence.step();
  } finally {
    await site.stop();
  }
  recoveries += sequence.recoveries;
}
say(`No key with an intact copy was lost in ${recoveries} recoveries.`);
