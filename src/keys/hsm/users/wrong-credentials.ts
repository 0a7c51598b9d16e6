/**
 * Auditing of failed logins and unlocks. Any client can cause them, so they are summarized in one entry a
 * minute. An attacker can then neither fill the disk nor infer from a write that a user exists.
 */

import type { AuditLog } from '../files/audit-log.ts';
import { HsmError } from '../protocol/errors.ts';

const REPORT_MS = 60_000;

/**
 * Counts the failures of one operation, either unlock or login. It has no timer: a later failure or `report`
 * writes the pending count.
 */
export class WrongCredentials {
  readonly #opcode: 'UNLOCK' | 'LOGIN';
  readonly #audit: () => AuditLog | undefined;
  readonly #users = new Set<string>();
  #unwritten = 0;
  #written = Number.NEGATIVE_INFINITY;

  constructor(opcode: 'UNLOCK' | 'LOGIN', audit: () => AuditLog | undefined) {
    this.#opcode = opcode;
    this.#audit = audit;
  }

  /** Counts a failure and returns the error for the client. Pass `user` only if that user exists. */
  count(message: string, user?: string): HsmError {
    this.#unwritten += 1;
    if (user !== undefined) this.#users.add(user);
    if (performance.now() - this.#written >= REPORT_MS) this.report();
    return new HsmError('wrong-credential', message);
  }

  /** If `isCorrect`, writes the pending count. Otherwise counts a failure and throws `wrong-credential`. */
  require(isCorrect: boolean, message: string): void {
    if (!isCorrect) throw this.count(message);
    this.report();
  }

  report(): void {
    if (this.#unwritten === 0) return;
    this.#written = performance.now();
    const users = this.#users.size > 0 ? { users: [...this.#users] } : {};
    const details = { wrong: this.#unwritten, ...users };
    this.#unwritten = 0;
    this.#users.clear();
    this.#audit()?.note(this.#opcode, { result: 'wrong-credential', details });
  }
}
