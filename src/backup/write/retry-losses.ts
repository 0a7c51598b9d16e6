/**
 * Copies the content that the newest recovery point lacks (losses.ts), once the server can read it again.
 *
 * A retry has two steps. First, a trial copy finds out whether all content of a row can be read. It writes no
 * archive, so content that is gone for good takes no space in the repository. Second, the next recovery point
 * copies that content with its own, and its index names the row as `retried`. A row that was deleted needs
 * only the second step. Neither step reads any other row.
 */

import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import type { Reserve } from '../repository/reserve.ts';
import { captureTable } from '../volumes/capture.ts';
import { ContentWriter, type RetriedRow } from './content.ts';
import type { Loss, Losses, LossesParts } from './losses.ts';

/** The pause between the trials of one row doubles from `first` to `longest`. */
const PAUSE_MS = { first: 2500, longest: 60_000 };
/**
 * The longest pause is at least this multiple of the trial's duration, because a damaged object is read in
 * full each time.
 */
const PAUSE_FACTOR = 1000;

export interface RetriesParts extends LossesParts {
  readonly reserve?: Reserve;
}

/** Finds the losses that can end, and passes them to the next recovery point. */
export class LossRetries {
  readonly #parts: RetriesParts;
  readonly #losses: Losses;
  readonly #rounds = new TaskQueue();
  /** When the next trial is due, by `performance.now`, and the pause before it. */
  readonly #trials = new WeakMap<Loss, { readonly at: number; readonly pauseMs: number }>();
  /** The names of the rows whose losses the next recovery point can end. */
  readonly #ready = new Set<string>();
  #runningRounds = 0;

  constructor(parts: RetriesParts, losses: Losses) {
    this.#parts = parts;
    this.#losses = losses;
  }

  /**
   * Runs the trials that are due, or all of them with `now`. Returns whether a recovery point would now end a
   * loss. Without `now`, it does nothing while another call is running.
   */
  async findReady(now: boolean): Promise<boolean> {
    // A corrupt database may hide a row, which must not count as deleted.
    if (this.#losses.rows.size === 0 || this.#parts.source.store.damage() !== undefined) return false;
    if (this.#runningRounds > 0 && !now) return false;
    this.#runningRounds += 1;
    await this.#rounds.run(async () => {
      for (const [name, loss] of [...this.#losses.rows])
        if (!loss.isRowDamaged && (await this.#isReady(name, loss, now))) this.#ready.add(name);
    });
    this.#runningRounds -= 1;
    return this.#ready.size > 0;
  }

  /**
   * Returns the current state of the rows that are ready. Call it just before the read snapshot of a recovery
   * point, so that any later change of these rows is in that point or a later one.
   */
  async takeReady(): Promise<readonly RetriedRow[]> {
    const names = [...this.#ready];
    this.#ready.clear();
    return (await Array.fromAsync(names, (name) => this.#read(name).catch(() => []))).flat();
  }

  /**
   * Returns whether a row was deleted, or a trial could read all its content. Never rejects: the row stays
   * lost after a failure, and the component that has failed reports it.
   */
  async #isReady(name: string, loss: Loss, now: boolean): Promise<boolean> {
    const row = await this.#read(name).catch(() => undefined);
    if (row === undefined) return false;
    if (row.stored.length === 0) return true;
    const [last, began] = [this.#trials.get(loss), performance.now()];
    if (!now && last !== undefined && began < last.at) return false;
    const isReadable = await ContentWriter.canCopy(this.#parts, row).catch(() => false);
    const ended = performance.now();
    const longest = Math.max(PAUSE_MS.longest, PAUSE_FACTOR * (ended - began));
    const pauseMs = Math.min(last ? 2 * last.pauseMs : PAUSE_MS.first, longest);
    this.#trials.set(loss, { at: ended + pauseMs, pauseMs });
    return isReadable;
  }

  /**
   * Reads the current state of a row. `name` is a table and an id with a space between them, or else the id
   * of a volume or EBS snapshot, whose content is named by the rows of its captures.
   */
  async #read(name: string): Promise<RetriedRow> {
    const { rows, captures, tableNamed } = this.#parts.source;
    const space = name.indexOf(' ');
    const [table, ids] =
      space < 0
        ? [
            tableNamed(captureTable.name),
            (await captures.list()).flatMap(({ id, disk }) => (disk === name ? id : [])),
          ]
        : [tableNamed(name.slice(0, space)), [name.slice(space + 1)]];
    return { name, table, stored: await rows.getTogether(ids.map((id) => [table, id] as const)) };
  }
}
