import type { RequestOptions } from '../../client/approval-request.ts';

/** One step that `lockholm recover` shows, and then applies. */
export interface Step {
  /** `finding` describes what was lost or is refused, and `remedy` describes what `run` does about it. */
  readonly finding: string;
  readonly remedy: string;
  /** Whether the step that ends recovery mode has announced this one, so that the same `--yes` covers it. */
  readonly isAnnounced?: true;
  /** Returns false if the step has yet to take effect, as after a request was written. */
  run(options: RequestOptions): Promise<boolean>;
}
