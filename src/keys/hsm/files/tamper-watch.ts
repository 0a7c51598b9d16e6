/**
 * Detects changes that another program makes to an HSM's files while its keys are in memory. Before each use
 * of a key and each write, the HSM compares the files' ctime with the expected one (keys/hsm/files/file.ts),
 * and verifies all files if one differs. It also verifies its store (the files with its users and keys) once
 * a minute.
 */

import { repeat } from '@lockholm/base/scheduling/repeat';
import { HsmError } from '../protocol/errors.ts';
import { type TamperAnswer, tamperAnswers } from '../protocol/values.ts';
import type { AuditLog } from './audit-log.ts';
import type { HsmStore } from './store.ts';

interface Watched {
  readonly store: HsmStore;
  readonly audit: AuditLog;
}

const EVERY_MS = 60_000;
/** The pause between two steps of a verification, in which the HSM serves clients. */
const PAUSE_MS = 5;
/** A check within this time after the last one is skipped. */
const FRESH_MS = 1;

/** Watches the files between `begin` and `end`, and calls `react` if their content was altered. */
export class TamperWatch {
  /** Ends the use of keys. `isRollback`: the files were replaced by older copies. */
  readonly #react: (what: string, isRollback: boolean) => HsmError;
  #watched: Watched | undefined;
  #stopVerifying: (() => void) | undefined;
  #checkedAt = 0;

  constructor(react: (what: string, isRollback: boolean) => HsmError) {
    this.#react = react;
  }

  begin(watched: Watched): void {
    this.end();
    this.#watched = watched;
    for (const file of this.#files()) file.guard = () => this.#verify();
    this.#stopVerifying = repeat(EVERY_MS, () => this.#verifyInBackground());
  }

  end(): void {
    this.#stopVerifying?.();
    for (const file of this.#files()) file.guard = () => undefined;
    this.#watched = undefined;
  }

  /**
   * Verifies the files if any ctime has changed. Throws the error that `react` returns if they were altered.
   */
  check(): void {
    const now = performance.now();
    if (now - this.#checkedAt < FRESH_MS) return;
    this.#checkedAt = now;
    if (this.#files().some(({ touched }) => touched)) this.#verify();
  }

  /**
   * Stores where the audit log ends, so that a truncated one is detected even if nothing else was stored
   * since.
   */
  recordAuditEnd(): void {
    try {
      this.#watched?.store.recordAuditEnd();
    } catch (error) {
      // If the disk is full, the next minute's attempt may succeed.
      if (!(error instanceof HsmError)) throw error;
    }
  }

  #files() {
    return this.#watched === undefined ? [] : [...this.#watched.store.files, this.#watched.audit.file];
  }

  #verify(): void {
    if (this.#watched === undefined) return;
    const { store, audit } = this.#watched;
    const steps = store.verify();
    let step = steps.next();
    while (!step.done) step = steps.next();
    const altered = step.value ?? (audit.isWhole ? undefined : 'the audit log');
    if (altered !== undefined) throw this.#reportTampering(altered, store);
    for (const file of this.#files()) file.trust();
  }

  #verifyInBackground(): void {
    this.recordAuditEnd();
    if (this.#watched !== undefined) this.#continue(this.#watched.store, this.#watched.store.verify());
  }

  #continue(store: HsmStore, steps: ReturnType<HsmStore['verify']>): void {
    if (this.#watched?.store !== store) return;
    const { done, value } = steps.next();
    if (!done) setTimeout(() => this.#continue(store, steps), PAUSE_MS).unref();
    else if (value !== undefined) this.#reportTampering(value, store);
  }

  /** Reports tampering. The watch is ended first, because the response itself writes to the files. */
  #reportTampering(altered: string, store: HsmStore): HsmError {
    const { isRolledBack } = store;
    this.end();
    return this.#react(altered, isRolledBack);
  }
}

/**
 * Returns the response to tampering that the tenant chose. The default, which is stored as `auto`, is to
 * halt, because an HSM cannot know that another copy of its keys exists. The HSM also halts if the store's
 * header is not authenticated yet, because the choice that the header records may be forged.
 */
export function tamperAnswerFor({ facts, authentic }: HsmStore): Exclude<TamperAnswer, 'auto'> {
  const isChosen = authentic && tamperAnswers[facts?.tamperAnswer ?? 0] === 'zeroize-always';
  return isChosen ? 'zeroize-always' : 'halt';
}
