/** Finds the current problems of a server, with the detectors that its subsystems declare. */

import type { Log } from '@lockholm/base/log';
import { isOutage } from '@lockholm/base/outage';
import type { OwnerFinding, Problem, Problems } from '@lockholm/platform/service/problems';
import { problemLevels } from '@lockholm/platform/service/problems';
import type { RunningSubsystem, Subsystem } from '@lockholm/platform/service/subsystem';

type Watched = Pick<Subsystem, 'problems'>;

/**
 * How long an inspection waits for the database. Reading rows may wait for an engine, and a scrape of the
 * metrics must not time out then, or it could not report that engine.
 */
const READ_MS = 3_000;

/** The monitor's own problem. */
const ownProblems: Problems<Monitor, undefined> = {
  read: async () => undefined,
  kinds: {
    StateUnreadable: {
      level: 'critical',
      minutes: 5,
      summary:
        'The state of HSMs, key stores and backups cannot be read, so their problems may go undetected.',
      advice:
        'If an engine is unavailable, fix that first. Otherwise look in the server log for a database error ' +
        'or a row that is not authentic, and check whether the machine is overloaded.',
      detect: (monitor) => monitor.unreadable,
    },
  },
};

/**
 * Returns every kind of problem of the subsystems, the most urgent first. Throws if two kinds have the same
 * name.
 */
export function listProblems(subsystems: readonly Watched[]) {
  const declared: readonly Problems[] = [
    ...subsystems.flatMap(({ problems }) => (problems === 'none' ? [] : [problems])),
    ownProblems,
  ];
  const all = declared.flatMap((owner) =>
    Object.entries(owner.kinds).map(([kind, row]) => ({ ...row, kind, owner })),
  );
  if (new Set(all.map(({ kind }) => kind)).size < all.length)
    throw new Error('two kinds of problem have the same name');
  return all.sort((a, b) => problemLevels.indexOf(a.level) - problemLevels.indexOf(b.level));
}

/** Runs the detectors of all subsystems, and caches the state that they read. */
export class Monitor {
  readonly kinds: ReturnType<typeof listProblems>;
  readonly #started = new Map<Problems, unknown>([[ownProblems, this]]);
  readonly #log: Log;
  readonly #states = new Map<Problems, unknown>();
  readonly #isOperatorAccount: (account: string) => Promise<boolean>;
  /** The accounts with findings that are known to belong to other tenants. */
  #tenants: ReadonlySet<string | undefined> = new Set();
  #unreadable: string | undefined;
  #reading: Promise<void> | undefined;

  constructor(
    subsystems: readonly RunningSubsystem<Watched>[],
    log: Log,
    isOperatorAccount = async (_account: string) => true,
  ) {
    this.kinds = listProblems(subsystems.map(({ definition }) => definition));
    for (const {
      definition: { problems },
      started,
    } of subsystems)
      if (problems !== 'none') this.#started.set(problems, started);
    this.#log = log;
    this.#isOperatorAccount = isOperatorAccount;
  }

  /** Returns why calls cannot succeed, or undefined. */
  readonly unready = (): string | undefined => this.#find('unready')[0]?.detail;

  /** Returns the kind of the problem that `unready` describes, or undefined. */
  readonly unreadyKind = (): string | undefined => this.#find('unready')[0]?.kind;

  /** Returns which part does not work, in words that name no tenant, or undefined. */
  readonly degraded = (): string | undefined => this.#find('degraded')[0]?.summary;

  /** Why the last inspection could not read the state, if it could not. */
  get unreadable(): string | undefined {
    return this.#unreadable;
  }

  /** Returns the last state that could be read for these problems. */
  stateOf<Started, State>(problems: Problems<Started, State>): State | undefined {
    return this.#states.get(problems) as State | undefined;
  }

  /**
   * Reads the state and returns all problems and notices. Concurrent calls share one read, and a failed
   * read is itself a problem.
   */
  async inspect(): Promise<readonly Problem[]> {
    this.#reading ??= new Promise((done) => void this.#refresh(done));
    await this.#reading;
    return this.#find();
  }

  async #refresh(done: () => void): Promise<void> {
    const late = setTimeout(() => {
      this.#unreadable = 'the database or an engine does not answer';
      done();
    }, READ_MS);
    const errors: unknown[] = [];
    // A subsystem whose rows are unreadable must not hide the problems of the others.
    for (const [problems, started] of this.#started) {
      try {
        this.#states.set(problems, await problems.read(started));
      } catch (error) {
        errors.push(error);
        // In an outage, each further read would wait and fail too.
        if (isOutage(error)) break;
      }
    }
    if (!errors.some(isOutage)) await this.#findTenants().catch((error: unknown) => errors.push(error));
    const failed = errors.length > 0 ? 'the state of the server cannot be read' : undefined;
    if (failed !== undefined && this.#unreadable !== failed) this.#log.error(failed, { error: errors[0] });
    this.#unreadable = failed;
    clearTimeout(late);
    this.#reading = undefined;
    done();
  }

  async #findTenants(): Promise<void> {
    const accounts = this.kinds
      .flatMap((kind) => this.#detect(kind))
      .flatMap(({ owner, needsOwner }) => (needsOwner && owner?.account) || []);
    const tenants = new Set<string>();
    for (const account of new Set(accounts))
      if (!(await this.#isOperatorAccount(account))) tenants.add(account);
    this.#tenants = tenants;
  }

  #find(onlyLevel?: Problem['level']): readonly Problem[] {
    return this.kinds.flatMap((kind) => {
      if (onlyLevel !== undefined && kind.level !== onlyLevel) return [];
      const { owner: _, detect: __, ...text } = kind;
      return this.#detect(kind).map(({ detail, owner, command, needsOwner = false, isNotice = false }) => ({
        ...text,
        detail,
        owner,
        command,
        isNotice: isNotice || (needsOwner && this.#tenants.has(owner?.account)),
      }));
    });
  }

  #detect({ owner, detect }: Monitor['kinds'][number]): readonly OwnerFinding[] {
    const found = detect(this.#started.get(owner), this.#states.get(owner)) ?? [];
    return typeof found === 'string' ? [{ detail: found }] : found;
  }
}
