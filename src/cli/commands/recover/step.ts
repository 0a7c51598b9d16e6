import type { RequestOptions } from '../../client/approval-request.ts';

/** One step that `lockholm recover` shows, and then applies. */
export interface Step {
  /** `finding` describes what was lost or is refused, and `remedy` describes what `run` does about it. */
  readonly finding: string;
  readonly remedy: string;
  /**
   * Whether the step that ends recovery mode has already described this step to the operator, so that the
   * same `--yes` covers it.
   */
  readonly isAnnounced?: true;
  /** Whether `remedy` only lists choices, none of which `--yes` alone makes. */
  readonly needsChoice?: true;
  /**
   * Applies the step. Returns false if it has not taken effect yet, for example because it only wrote an
   * approval request.
   */
  run(options: RequestOptions): Promise<boolean>;
}
