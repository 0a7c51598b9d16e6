/** Searches for the inputs that cost one parser the most CPU time, and decides which of them to report. */
import type { Random } from '../../support/random.ts';
import { mutate } from '../mutate.ts';
import { grow } from './grow.ts';

export interface Limits {
  /** The size of the largest input that reaches the parser. It can depend on the input's operation. */
  readonly maxBytes: (input: Buffer) => number;
  /** The CPU time that any input may take, however low the median is. */
  readonly allowedMs: number;
}

export interface Measurement {
  /** `threw` is an error that callers do not expect. `crashed` includes running out of memory. */
  readonly outcome: 'accepted' | 'refused' | 'threw' | 'hung' | 'crashed';
  /** The cost in milliseconds of CPU time, as child.ts defines it. */
  readonly ms: number;
  readonly detail?: string;
}

export interface Sample extends Measurement {
  readonly input: Buffer;
}

const BASELINE_INPUTS = 51;
const TIMES_THE_MEDIAN = 20;
const RERUNS = 2;

const isFatal = ({ outcome }: Measurement): boolean => outcome === 'hung' || outcome === 'crashed';
const isFailure = (result: Measurement): boolean => isFatal(result) || result.outcome === 'threw';
/** A busy machine explains neither outcome, and a rerun in a new process would hide a memory leak. */
const isCertain = ({ outcome }: Measurement): boolean => outcome === 'threw' || outcome === 'crashed';
const costliestOf = (samples: readonly Sample[]) => samples.toSorted((a, b) => b.ms - a.ms)[0];

export class Search {
  inputs = 0;
  /** Set after a hang or a crash, because more of them would use up the time of the other parsers. */
  isOver = false;
  readonly #target: Limits & { readonly seeds: readonly Buffer[] };
  readonly #measure: (input: Buffer) => Promise<Measurement>;
  readonly #random: Random;
  /** The costs of the first inputs, which are not grown, in ascending order. */
  readonly #baseline: number[] = [];
  /**
   * For each seed, its costliest descendant of each outcome and size class. The small ones still have room
   * to grow, and the descendants of an expensive seed cannot displace those of the others.
   */
  readonly #parents = new Map<Buffer, Map<string, Sample>>();
  #reportedMs = 0;
  #hasThrown = false;

  constructor(
    target: Limits & { readonly seeds: readonly Buffer[] },
    measure: (input: Buffer) => Promise<Measurement>,
    random: Random,
  ) {
    this.#target = target;
    this.#measure = measure;
    this.#random = random;
  }

  get medianMs(): number {
    return this.#baseline[this.#baseline.length >> 1] ?? 0;
  }

  get costliest(): Sample | undefined {
    return costliestOf([...this.#parents.values()].flatMap((family) => [...family.values()]));
  }

  /** Tries one new input, and returns it if it is a finding. */
  async step(): Promise<Sample | undefined> {
    const random = this.#random;
    const { seeds, maxBytes } = this.#target;
    const seed = random.pick(seeds);
    if (this.inputs < BASELINE_INPUTS)
      return this.check(mutate(seed, random).subarray(0, maxBytes(seed)), seed);
    const family = [...(this.#parents.get(seed)?.values() ?? [])];
    const parent = random.pick([
      seed,
      costliestOf(family.filter(() => random.below(8) === 0))?.input ?? seed,
    ]);
    return this.check(grow(parent, maxBytes(parent), random), seed);
  }

  /**
   * Measures an input, and returns it if it is a finding. A possible finding or parent is measured again, and
   * its best result counts, because compilation or garbage collection can make any single run slow.
   */
  async check(input: Buffer, seed = input): Promise<Sample | undefined> {
    const family = this.#parents.getOrInsert(seed, new Map());
    let result = await this.#measure(input);
    const slot = () => `${result.outcome} ${Math.clz32(input.length)}`;
    const isParent = () => !isFailure(result) && result.ms > (family.get(slot())?.ms ?? -1);
    const needsRerun = () => !isCertain(result) && (isParent() || this.#isFinding(result));
    for (let left = RERUNS; left > 0 && needsRerun(); left--) {
      const again = await this.#measure(input);
      const isFaster = result.outcome === 'hung' || (again.outcome !== 'hung' && again.ms < result.ms);
      if (isFaster || isCertain(again)) result = again;
    }
    const isFinding = this.#isFinding(result);
    if (isParent()) family.set(slot(), { ...result, input });
    if (this.inputs++ < BASELINE_INPUTS) {
      this.#baseline.push(result.ms);
      this.#baseline.sort((a, b) => a - b);
    }
    if (!isFinding) return undefined;
    if (result.outcome === 'threw') this.#hasThrown = true;
    else this.#reportedMs = result.ms;
    this.isOver = isFatal(result);
    return { ...result, input };
  }

  /** Only the first error is a finding, and only a cost of more than twice the last one reported. */
  #isFinding(result: Measurement): boolean {
    if (isFailure(result)) return isFatal(result) || !this.#hasThrown;
    return (
      result.ms > Math.max(this.#target.allowedMs, TIMES_THE_MEDIAN * this.medianMs, 2 * this.#reportedMs)
    );
  }
}
