/**
 * Defines how subsystems declare problems: conditions that need the operator's attention. Health checks,
 * `lockholm status`, `lockholm doctor`, the metric `lockholm_problem`, the alert rules and
 * docs/reference/alerts.md all derive from these declarations.
 *
 * Whatever is known to make data unreadable or unrecoverable MUST be a problem, unless its owner chose it.
 */

import type { SharedAlert } from './alerts.ts';

/**
 * The severity levels, most urgent first. `unready` and `degraded` appear in health checks, and their alerts
 * are normally critical. A problem is critical only if data is unreadable, is being lost or is not being backed
 * up, or if an attack is likely.
 */
export const problemLevels = ['unready', 'degraded', 'critical', 'warning'] as const;

export interface ProblemText {
  /**
   * A shared alert of which this problem is one cause. By default, a problem has an alert of its own name.
   */
  readonly alert?: SharedAlert;
  readonly level: (typeof problemLevels)[number];
  /** Set if the alert is only a warning, although the problem fails health checks. */
  readonly canWait?: true;
  /** How long the problem must last before its alert fires. */
  readonly minutes: number;
  /** A short description. Health checks show it to any client. */
  readonly summary: string;
  readonly advice: string;
}

/** An account, and optionally its key store or cluster. */
export interface FindingOwner {
  readonly account: string;
  readonly region?: string;
  readonly id?: string;
}

/**
 * One of several findings of a detector. A finding is either a problem or a *notice*, which is listed but
 * fails no check and raises no alert.
 */
export interface OwnerFinding {
  readonly detail: string;
  /**
   * Set if the finding is about one account's resource. That account then sees it too, so `detail` MUST name
   * nothing of another account, and no path of the server.
   */
  readonly owner?: FindingOwner;
  /** The owner's command that ends the problem, for the console. `detail` has it too. */
  readonly command?: string | undefined;
  /**
   * Set if only the owner can fix it, as with locked HSMs. The finding is then a notice, unless the account is
   * the operator's own.
   */
  readonly needsOwner?: boolean;
  /** Whether it is a notice in any account, because its owner chose it or another problem has its cause. */
  readonly isNotice?: boolean;
}

/**
 * Detects a problem. `detect` returns what it observed, or undefined if the problem is absent. The text may
 * name tenants and paths, except at level `unready`, where health checks show it. Any client can request a
 * health check, so the detectors for `unready` and `degraded` get no stored state, and MUST only read memory.
 */
type Detector<Started, State> =
  | { readonly level: 'unready'; detect(started: Started): string | undefined }
  | { readonly level: 'degraded'; detect(started: Started): string | readonly OwnerFinding[] | undefined }
  | {
      readonly level: 'critical' | 'warning';
      detect(started: Started, state: State | undefined): string | readonly OwnerFinding[] | undefined;
    };

export interface Problems<Started = unknown, State = unknown> {
  /**
   * Reads what the detectors need from the database or from another process. Until a read succeeds, the
   * detectors get undefined.
   */
  read(started: Started): Promise<State>;
  /** The problems by name. Within a level, the most urgent comes first. */
  readonly kinds: Readonly<Record<string, ProblemText & Detector<Started, State>>>;
}

/** A problem or notice that a server has now. */
export interface Problem extends ProblemText {
  readonly kind: string;
  /** The detector's description of the problem. */
  readonly detail: string;
  readonly owner?: FindingOwner | undefined;
  readonly command?: string | undefined;
  /** Whether it is only listed, and so fails no check and raises no alert. */
  readonly isNotice: boolean;
}

/** Returns the finding about a key store or a cluster. By default, it only names that resource. */
export const findingAbout = ({ account, region, id }: Required<FindingOwner>, detail = id): OwnerFinding => ({
  detail,
  owner: { account, region, id },
});

/** Joins names into the result of a detector, which is undefined if there are none. */
export const listed = (names: readonly string[] = []): string | undefined => names.join(', ') || undefined;

export const idsWhere = <T extends { readonly id: string }>(
  all: readonly T[] | undefined,
  is: (item: T) => boolean,
) => listed(all?.filter(is).map(({ id }) => id));
