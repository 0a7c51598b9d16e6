/**
 * The states that a restore, damage and the operator's suspension give a server and its accounts: what each
 * state allows, and what ends it. suspension.ts determines the states, and enforces them for calls.
 */

export interface ServerRules {
  /** Whether the server acts outside its data folder: it writes backups, connects to hosts, and runs jobs. */
  readonly production: boolean;
  /** Whether old entries of the audit log may expire. All accounts share the log. */
  readonly logExpiry: boolean;
}

export const serverStates = {
  /**
   * The server was restored, and may be only a restore drill, so it must not disturb the original. The
   * promotion ends this state. A server also has it until it has read its state.
   */
  unpromoted: { production: false, logExpiry: false },
  /** The server is promoted, but serves no account. Resuming an account ends this state. */
  suspended: { production: true, logExpiry: false },
  /** Some accounts are served, and others are `restored`. Resuming the last of those ends this state. */
  resuming: { production: true, logExpiry: false },
  /** No account waits to be resumed after a restore. */
  serving: { production: true, logExpiry: true },
} as const satisfies Record<string, ServerRules>;

export type ServerState = keyof typeof serverStates;

export interface AccountRules {
  /**
   * Which calls may act in the account, besides those of the operator and of the server itself. `new-keys`
   * admits the access keys that were created in the account after the restore, and after the rotation that
   * followed a theft. `after-repair` reads the account's row again, and fails while it is damaged.
   */
  readonly calls: 'all' | 'new-keys' | 'after-repair' | 'none';
  /** Whether its volumes and HSMs keep their clients, which bypass the request pipeline. */
  readonly connections: boolean;
  /** Whether its scheduled jobs run. */
  readonly jobs: boolean;
  /** Whether the operator's scheduled jobs run in it, such as the notice of a legal order. */
  readonly operatorJobs: boolean;
  /** Whether timers may delete its keys and data. */
  readonly deletions: boolean;
}

const NO_JOBS = { jobs: false, operatorJobs: false, deletions: false } as const;

export const accountStates = {
  active: { calls: 'all', connections: true, jobs: true, operatorJobs: true, deletions: true },
  /** The account was resumed, and can still cancel its deletions. This ends at `deletionsHeldUntil`. */
  grace: { calls: 'all', connections: true, jobs: true, operatorJobs: true, deletions: false },
  /**
   * A restore has suspended the account, because the backup may lack a revocation. `ResumeAccount` or an
   * up-to-date promotion ends this state. If a theft is recorded, the owner must first secure the account.
   */
  restored: { calls: 'new-keys', connections: true, ...NO_JOBS },
  /**
   * The account's row is damaged, or contradicts the audit log, so it may have recorded a suspension. The
   * repair of the row ends this state.
   */
  damaged: { calls: 'after-repair', connections: true, ...NO_JOBS },
  /**
   * The operator has suspended the account. Only `ResumeAccount` ends this state, and no promotion does. It
   * can last indefinitely, so nothing that the operator or another account depends on may wait for its end.
   */
  suspended: { calls: 'none', connections: false, ...NO_JOBS, operatorJobs: true },
  /** Both apply. `ResumeAccount` ends the operator's suspension first. */
  'suspended-restored': { calls: 'none', connections: false, ...NO_JOBS },
  /** Like `damaged`, but the row recorded the operator's suspension when it was last read, or was never read. */
  'suspended-damaged': { calls: 'after-repair', connections: false, ...NO_JOBS },
} as const satisfies Record<string, AccountRules>;

export type AccountState = keyof typeof accountStates;
