/**
 * Selects the resources to migrate from `--only` and `--except`, with the selector syntax of `lockholm
 * custody aws`. `--only` applies to buckets alone, because any key may protect older objects of a selected
 * bucket, and any identity may read them.
 */

import { EXIT_USAGE, Failure } from '../../base/failure.ts';
import { matchesPattern, parseSelector, SelectionError, type Selector } from '../selectors.ts';
import type { Tags } from './items.ts';

const kindNames = {
  bucket: 's3-bucket',
  key: 'kms-key',
  user: 'iam-user',
  group: 'iam-group',
  role: 'iam-role',
  policy: 'iam-policy',
  provider: 'iam-oidc-provider',
} as const;

export interface Candidate {
  readonly kind: keyof typeof kindNames;
  readonly arn: string;
  /** If the tags cannot be read, this is undefined and the resource stays selected. */
  readonly tags: Tags | undefined;
}

/** The parsed selectors. It also tracks which of them have matched, to detect typos. */
export class Selection {
  readonly #only: readonly Selector[];
  readonly #except: readonly Selector[];
  readonly #matched = new Set<Selector>();

  /** Throws a Failure if a selector is malformed. */
  constructor(only: readonly string[] = [], except: readonly string[] = []) {
    try {
      this.#only = only.map(parseSelector);
      this.#except = except.map(parseSelector);
    } catch (error) {
      throw error instanceof SelectionError ? new Failure(error.message, EXIT_USAGE) : error;
    }
  }

  includes(candidate: Candidate): boolean {
    const isNamed = this.#matchAll(this.#only, candidate).some((result) => result !== false);
    const isExcepted = this.#matchAll(this.#except, candidate).includes(true);
    return !isExcepted && (isNamed || this.#only.length === 0 || candidate.kind !== 'bucket');
  }

  /**
   * Returns whether `--except` leaves out everything of these kinds, so that those resources need not be
   * listed.
   */
  excludesAll(...kinds: readonly Candidate['kind'][]): boolean {
    return kinds.every((kind) =>
      this.#except.some((selector) => 'kind' in selector && matchesPattern(selector.kind, kindNames[kind])),
    );
  }

  /** Throws a Failure if a selector has matched no candidate so far, since it is probably mistyped. */
  requireMatches(): void {
    // Ignore an `--except` for a whole kind, which is no mistake even if the source has no such resource.
    const namesKind = (selector: Selector) =>
      'kind' in selector && Object.values(kindNames).some((name) => matchesPattern(selector.kind, name));
    const unmatched = [...this.#only, ...this.#except.filter((each) => !namesKind(each))].find(
      (selector) => !this.#matched.has(selector),
    );
    if (unmatched === undefined) return;
    const hint = 'kind' in unmatched ? ` The kinds are ${Object.values(kindNames).join(', ')}.` : '';
    throw new Failure(`${unmatched.text} matches nothing at the source.${hint}`, EXIT_USAGE);
  }

  #matchAll(selectors: readonly Selector[], candidate: Candidate): readonly (boolean | undefined)[] {
    return selectors.map((selector) => {
      const result = matches(selector, candidate);
      if (result !== false) this.#matched.add(selector);
      return result;
    });
  }
}

function matches(selector: Selector, { kind, arn, tags }: Candidate): boolean | undefined {
  if ('arn' in selector) return matchesPattern(selector.arn, arn);
  if ('kind' in selector) return matchesPattern(selector.kind, kindNames[kind]);
  return (
    tags && Object.hasOwn(tags, selector.tag) && matchesPattern(selector.value, tags[selector.tag] ?? '')
  );
}
