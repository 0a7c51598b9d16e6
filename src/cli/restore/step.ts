/** The steps of a recovery, for `lockholm recover` and `lockholm init --restore --stolen`. */

import type { RequestOptions } from '../client/approval-request.ts';

/** Something that is left to do. Without `run`, a person must do it. */
export interface ManualStep {
  /** `finding` describes what was lost, is refused or is missing, and `remedy` what to do about it. */
  readonly finding: string;
  readonly remedy: string;
}

/** A step that `lockholm recover` shows, and then applies. */
export interface Step extends ManualStep {
  /**
   * Whether the step that ends recovery mode has already described this step to the operator, so that the
   * same `--yes` covers it.
   */
  readonly isAnnounced?: true;
  /** Whether `remedy` only lists choices, none of which `--yes` alone makes. */
  readonly needsChoice?: true;
  /** Whether the step needs no `--yes` on a terminal, because it asks there, or changes nothing. */
  readonly isInteractive?: true;
  /**
   * Applies the step. Returns false if the operator must act before the recovery can continue, for example
   * because the step only wrote an approval request.
   */
  run(options: StepOptions): Promise<boolean>;
}

export interface StepOptions extends RequestOptions {
  readonly yes?: boolean | undefined;
}

/** `commands` are commands and instructions, in the format of base/text/next-step.ts. */
export const manualStep = (finding: string, ...commands: readonly string[]): ManualStep => ({
  finding,
  remedy: commands.map((line) => line.replace(/^/gm, '  ')).join('\n'),
});
