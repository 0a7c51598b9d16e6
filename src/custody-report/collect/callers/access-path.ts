/**
 * The types that describe how a caller gets to a key or bucket through the API. A path is a list of steps,
 * such as "assume this role, then decrypt". Each step lists the "permits" that allow it: policy statements,
 * grants or credentials. Custody answers, advice and diagrams use these types.
 */

import type { AccountId } from '@lockholm/base/ids';

/**
 * One permission or credential that allows a step. Removing it is the smallest change that could block the
 * step.
 */
export interface Permit {
  readonly kind:
    | 'key policy'
    | 'bucket policy'
    | 'trust policy'
    | 'identity policy'
    | 'sharing'
    | 'grant'
    | 'session'
    | 'access key';
  /** The ARN of the key, bucket, role or user that the permit is attached to. */
  readonly on: string;
  /** The statement's Sid or position, the grant's id, or the access key id. */
  readonly id: string;
  /** The statement's zero-based position in its policy. */
  readonly position?: number;
  /** The ARN of a managed identity policy, or `NAME of role/ROLE` for an inline one. */
  readonly policy?: string;
  /** Set for a statement of a key policy that names the key's own account among several principals. */
  readonly isShared?: true;
  /** The stored text of the resource's policy, from which advice quotes a statement. No report has it. */
  readonly document?: string | undefined;
}

/** The `id` of an access key whose event in the audit log has been erased. */
export const UNKNOWN_ACCESS_KEY = 'of unknown id';

export interface AccessStep {
  /** `anybody`, `any account`, `issuer HOST`, or the ARN of an account's root, a user or a role. */
  readonly from: string;
  /**
   * The principal that the step leads to, in the same form as `from`. In the last step, it is the ARN of the
   * key or bucket.
   */
  readonly to: string;
  /**
   * The API action, such as `sts:AssumeRole`. Empty if no call is needed, as for an account and its own
   * roles.
   */
  readonly action: string;
  /**
   * What the step gains: it `reads` the data, `becomes` another principal, changes the permissions of the
   * `resource`, or takes over the `account`.
   */
  readonly effect: 'reads' | 'becomes' | 'resource' | 'account';
  /** The resource's own permit comes first. Empty if ownership is enough. */
  readonly permits: readonly Permit[];
  /** The conditions of the step: `if ...` or `unless ...`. */
  readonly conditions: readonly string[];
  /**
   * False if the step needs a change of permissions, or has a condition that the caller may be unable to
   * meet. An issuer can meet every condition on the claims of its own tokens.
   */
  readonly isCertain: boolean;
  /** True if the caller may use none of the keys of the data, so that this step reads nothing today. */
  readonly lacksKeys?: boolean;
  /** Set if the step is assumed, because the search has reached its limit in this account. */
  readonly unexamined?: AccountId | undefined;
}

/** A call that could give access to a resource. */
export interface Attempt {
  readonly action: string;
  readonly effect: AccessStep['effect'];
  readonly resource: string;
  /** Whether `resource` stands for every ARN that begins with it. */
  readonly isPrefix?: boolean;
  /** The condition under which the allowed call gives access: `if ...`. */
  readonly condition?: string;
  /**
   * The lower-case prefixes of the condition keys whose values the call changes, if that is its only effect.
   * The attempt then counts only if some principal's access depends on one of these keys.
   */
  readonly changedKeys?: readonly string[];
  /** A second permission that the call needs, on a resource of the account that it concerns. */
  readonly alsoNeeds?: { readonly action: string; readonly resource: (account: AccountId) => string };
}

/** The best path of one caller: a certain path if there is one, and otherwise the shortest. */
export interface AccessPath {
  /** The caller's name in the custody report. The paths of `anybody` apply to every caller. */
  readonly party: string;
  /** Where the path starts: an account ID, `issuer HOST`, `*` for any account, or `anybody`. */
  readonly origin: string;
  /** Empty under `--dev`, where no permission is needed. */
  readonly steps: readonly AccessStep[];
  readonly isCertain: boolean;
}

/**
 * Permits to treat as removed (also called "cuts"), to simulate the access that would remain without them.
 */
export type RemovedPermits = readonly Permit[];

/** Whether a cut removes the permit. An identity policy is always removed as a whole. */
export const isRemoved = (cuts: RemovedPermits, { kind, on, id, position, policy }: Permit): boolean =>
  cuts.some(
    (cut) =>
      cut.kind === kind &&
      cut.on === on &&
      (kind === 'identity policy' ? cut.policy === policy : cut.id === id && cut.position === position),
  );
