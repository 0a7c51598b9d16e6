/**
 * Tracks which approval rules were in force at each point of an audit log. The *name* of a set of rules is
 * its hash, and the empty name means that the server had no custodians (people who must approve an operator's
 * sensitive actions).
 *
 * Signers state the rules under which they sign, so an attacker could cite invented rules that list only the
 * attacker. Rules therefore count only if the log put them in force.
 *
 * A replay may begin in the middle of a server's life, because the account is younger than the server or its
 * first entries have expired. The first approved action then establishes the rules, and each later action
 * must agree with it or with a later `PutRules`. Until that first action, the rules come from the account's
 * digests (../log/account-digest.ts). A digest is a log entry that summarizes a range of the account's
 * entries. Each digest states the rules at the time when it was written, which is after its entries.
 */
import { hash } from 'node:crypto';
import { DAY_MS } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { TlogError } from '@lockholm/base/tlog/error';
import type { Rules } from './rules.ts';
import { parseRules } from './rules-file.ts';

export const hashOf = (value: object): string => hash('sha256', canonicalJson(value));
/** The most sets of rules to keep. This limit bounds the memory that a hostile log can take. */
const TEXTS_MAX = 1000;

/** The rules that a replay of the log has found so far. */
export class RulesHistory {
  /** The name of the rules in force. Undefined until an entry establishes them. */
  inForce: string | undefined;
  /** The rules that have been in force, oldest first. */
  readonly enacted = new Set<string>();
  /**
   * For each set of rules that a `PutRules` has replaced, the time of the replacement, in milliseconds since
   * the Unix epoch.
   */
  readonly replaced = new Map<string, number>();
  /** The rules that the digest before the current entries stated. */
  lastStated: string | undefined;
  /** The rules that digests stated before any entry had established the rules. */
  readonly #stated = new Set<string>();
  readonly #texts = new Map<string, Rules>();

  /**
   * `texts` are rules in JSON. They are found by their hash, so their source need not be trusted. Throws
   * TlogError.
   */
  constructor(texts: readonly string[]) {
    try {
      for (const text of texts) this.#keep(parseRules(text));
    } catch (error) {
      throw new TlogError('malformed', `the custodians’ rules are malformed: ${messageOf(error)}`);
    }
  }

  textOf(name: string): Rules | undefined {
    return this.#texts.get(name);
  }

  wasInForce(name: string): boolean {
    return this.enacted.has(name) || this.#stated.has(name);
  }

  /**
   * Returns the known rules that were in force since the named rules took effect. If the named rules predate
   * the replay, returns all known rules.
   */
  since(name: string): readonly Rules[] {
    const all = [...this.#stated.difference(this.enacted), ...this.enacted];
    return all.slice(Math.max(0, all.indexOf(name))).flatMap((each) => this.#texts.get(each) ?? []);
  }

  /** Returns whether the named rules can be in force now. */
  canBe(name: string): boolean {
    // Custodians cannot be removed, whatever entries are missing.
    if (name === '' && this.enacted.size > (this.enacted.has('') ? 1 : 0)) return false;
    return name === (this.inForce ?? name);
  }

  /**
   * Returns whether no entry has established the rules yet, and the named rules differ from those in the last
   * digest.
   */
  isSurprising(name: string): boolean {
    return this.inForce === undefined && name !== (this.lastStated ?? name);
  }

  adopt(name: string): void {
    this.inForce = name;
    this.enacted.add(name);
  }

  /**
   * Returns whether a tenant's notice of a legal order may come at `time`, if the order was approved under
   * the named rules.
   */
  allowsNotice(name: string, time: number): boolean {
    const days = Math.max(0, ...this.since(name).map(({ maxNoticeDelayDays }) => maxNoticeDelayDays));
    // Allow one extra day, because the job that sends the notice may run late.
    return time <= (this.replaced.get(name) ?? Infinity) + (days + 1) * DAY_MS;
  }

  enact(rules: Rules, time: number): void {
    if (this.inForce !== undefined) this.replaced.set(this.inForce, time);
    this.inForce = this.#keep(rules);
    this.replaced.delete(this.inForce);
    // Earlier rules can be enacted again, and then move to the end.
    this.enacted.delete(this.inForce);
    this.enacted.add(this.inForce);
  }

  noteStated(name: string): void {
    if (this.inForce === undefined && this.#stated.size < TEXTS_MAX) this.#stated.add(name);
  }

  #keep(rules: Rules): string {
    if (this.#texts.size >= TEXTS_MAX) throw new Error('the rules have changed too often');
    const name = hashOf(rules);
    this.#texts.set(name, rules);
    return name;
  }
}
