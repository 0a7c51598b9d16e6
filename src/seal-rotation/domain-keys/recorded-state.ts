/**
 * Finds the epoch (version number) and hash of the last domain state (the encrypted list of the server's
 * top-level keys) that the audit log records, so that startup can detect a rollback of the database.
 *
 * The search resumes from its own saved result (a snapshot), so that startup never waits for other readers of
 * the log. An older snapshot only causes more reading, so a rolled-back database cannot hide newer epochs.
 */
import { JournalError, type ServerJournal } from '@lockholm/platform/audit/contract';
import type { Reducer } from '@lockholm/platform/audit/follower/fold';
import { Follower, type FollowerParts } from '@lockholm/platform/audit/follower/follower';
import { ignoreConflict } from '@lockholm/platform/database/conflict';

export const STATE_EVENT = 'DomainStateChanged';

export type RecordedState = {
  /** The epoch is 0 if the audit log records no state. */
  readonly epoch: number;
  /** The SHA-256 of the encrypted state, in hexadecimal. */
  readonly sha256: string;
  /** The index of the entry that records this state. */
  readonly at: number;
};

/** The snapshot is saved after this many new entries. Reading that many takes a fraction of a second. */
const SAVE_AFTER_ENTRIES = 50_000;

const lastState: Reducer<RecordedState> = {
  name: 'state',
  apply(entry, { type, name, errorCode, additionalEventData: facts }, put) {
    if (type !== 'LockholmEvent' || name !== STATE_EVENT || errorCode !== undefined) return;
    // Refuse an entry whose body was erased. The signed Merkle tree would not reveal that, and an older state
    // would look like the last one.
    if (entry.body.length === 0)
      throw new JournalError(
        'corrupt',
        `Entry ${entry.index} of the audit log recorded a domain state, but its body was erased. Restore the last backup, and find out who can write to the audit log.`,
      );
    if (typeof facts?.epoch === 'number')
      put('', '', { epoch: facts.epoch, sha256: String(facts.sha256), at: entry.index });
  },
  // Keep the higher epoch, because a node may record a state just after another node has replaced it.
  merge: (earlier, later) => (earlier.epoch > later.epoch ? earlier : later),
};

export type RecordingJournal = FollowerParts['journal'] & Pick<ServerJournal, 'lastSegment' | 'keepFrom'>;

export interface RecordedStatesParts extends Omit<FollowerParts, 'name' | 'reducers'> {
  readonly journal: RecordingJournal;
}

/** Follows the audit log for changes of the domain state. */
export class RecordedStates {
  readonly #journal: RecordingJournal;
  readonly #follower: Follower;
  #at = 0;

  constructor(parts: RecordedStatesParts) {
    this.#journal = parts.journal;
    this.#follower = new Follower({ ...parts, name: 'domain', reducers: [lastState], filter: 'own' });
  }

  /** Returns the last recorded state. Rejects with JournalError or StoreError. */
  async read(): Promise<RecordedState> {
    const found = (await this.#follower.readOrRepair(lastState, '')).get('');
    // Ignore a result beyond the end of the audit log, because the snapshot may be of a log that was lost.
    const state =
      found !== undefined && found.at < this.#journal.size ? found : { epoch: 0, sha256: '', at: 0 };
    this.#at = state.at;
    return state;
  }

  /**
   * Saves the snapshot when that is due, so that retention can proceed and startup stays fast. A rolled-back
   * database has an old snapshot, so the audit log must always retain an entry with the current state.
   * `recordAgain` MUST append such an entry. The first node that finds this work due does it.
   */
  async keepUp(recordAgain: () => Promise<void>): Promise<void> {
    const journal = this.#journal;
    if (this.#at < journal.lastSegment && (await this.read()).at < journal.lastSegment) await recordAgain();
    if (this.#isSaveDue || this.#at < journal.lastSegment) await this.read();
    if (this.#isSaveDue) await this.#follower.save().catch(ignoreConflict);
    journal.keepFrom(Math.min(this.#at, this.#follower.savedIndex));
  }

  get #isSaveDue(): boolean {
    const { size, lastSegment } = this.#journal;
    const { savedIndex } = this.#follower;
    return size - savedIndex >= SAVE_AFTER_ENTRIES || savedIndex < lastSegment;
  }
}
