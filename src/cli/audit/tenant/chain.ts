/** Recomputes an account's digests from its entries, in constant memory. Methods throw TlogError. */
import { createHash, type Hash, hash } from 'node:crypto';
import { TlogError } from '../../../core/tlog/merkle.ts';
import { parseEntry } from '../../../log/tree/verify.ts';
import { type AccountDigest, isDigest, parseDigest } from '../../../platform/audit/account-digest.ts';
import { type Envelope, leafHash, type ParsedEvent } from '../../../platform/audit/entry.ts';
import type { ApprovalCheck } from '../approvals.ts';
import type { Entry, Head } from './evidence.ts';
import type { Saved } from './saved.ts';

/** The summary of a run of entries. Times are in ISO 8601. */
export interface Tally {
  entries: number;
  /** The entries that record a legal order. */
  orders: number;
  /** The entries without a body, because it may name resources of other accounts. */
  withoutBody: number;
  /** When the operator last accepted rows that contradicted the journal. */
  rowsAccepted?: string | undefined;
  /** When the operator last accepted a journal that may contradict its checkpoints. */
  logAccepted?: string | undefined;
  /** When the server was last restored from a backup. */
  restored?: string | undefined;
  since?: string | undefined;
  /** The time of the call with the evidence's nonce. */
  until?: string | undefined;
}

interface OpenDigest extends AccountDigest {
  readonly index: number;
  readonly name: string;
  readonly leaf: Buffer;
  readonly sum: Hash;
  readonly tally: Tally;
}

/** The operator's events that may have undone a tenant's changes, by the member of Tally that has their last time. */
const ROLLBACKS = [
  ['rowsAccepted', 'AcceptRows'],
  ['logAccepted', 'BeginNewLog'],
  ['restored', 'AccountRestored'],
] as const;

const mismatch = (problem: string) => new TlogError('mismatch', problem);
const newTally = (): Tally => ({ entries: 0, orders: 0, withoutBody: 0 });

/** The operator's actions can concern several accounts, and summaries of throttled calls can name their keys. */
const mayLackBody = ({ type, name, inBody }: Envelope): boolean =>
  type === 'LockholmEvent' &&
  (name === 'CallsThrottled' || (!name.includes('Order') && String(inBody).includes('resources')));

export class DigestChain {
  /** Counts only entries whose digest matched. */
  readonly tally = newTally();
  /** Whether the chain includes the saved digest. */
  isLinked = false;
  /** Whether entries after the saved digest, or without one any entries, are too old to be in the evidence. */
  hasGap = false;
  readonly #head: Head;
  readonly #saved: Saved | undefined;
  readonly #approvals: ApprovalCheck;
  #open: OpenDigest | undefined;

  constructor(head: Head, saved: Saved | undefined, approvals: ApprovalCheck) {
    this.#head = head;
    this.#saved = saved;
    this.#approvals = approvals;
  }

  /** Returns the event of an entry, or undefined for a digest. */
  add(entry: Entry): ParsedEvent | undefined {
    const bytes = { envelope: Buffer.from(entry.Envelope), body: Buffer.from(entry.Body ?? '', 'base64') };
    const { event, name } = this.#parse(entry.Index, bytes);
    const leaf = leafHash(bytes.envelope);
    if (isDigest(bytes)) {
      const sum = createHash('sha256');
      return this.#begin({ ...parseDigest(bytes), index: entry.Index, name, leaf, sum, tally: newTally() });
    }
    if (this.#open === undefined) throw mismatch(`no digest covers ${name}: a digest was withheld`);
    this.#approvals.add(event, name);
    this.#open.sum.update(leaf);
    this.#count(this.#open.tally, event);
    return event;
  }

  /** Returns the last digest, whose inclusion in the tree proves the whole chain. */
  end(): Pick<OpenDigest, 'index' | 'leaf' | 'to'> {
    if (this.#open === undefined) throw mismatch('the server gave no digest of your entries');
    this.#close(this.#open);
    return this.#open;
  }

  #parse(index: number, bytes: { readonly envelope: Buffer; readonly body: Buffer }) {
    const { event, name } = parseEntry(index, bytes);
    const { envelope } = event;
    if (envelope.account !== this.#head.Account) throw mismatch(`${name} belongs to another account`);
    if (bytes.body.length === 0) {
      if (!mayLackBody(envelope)) throw mismatch(`the body of ${name} was withheld`);
    } else if (hash('sha256', bytes.body) !== envelope.body)
      throw mismatch(`the body of ${name} was changed`);
    return { event, name };
  }

  #count(tally: Tally, { envelope: { name, type, time }, body }: ParsedEvent): void {
    tally.entries += 1;
    tally.since ??= time;
    if (body === undefined) tally.withoutBody += 1;
    if (type === 'LockholmEvent' && name.includes('Order')) tally.orders += 1;
    for (const [key, event] of ROLLBACKS) if (type === 'LockholmEvent' && name === event) tally[key] = time;
    if (name === 'GetCheckpoint' && body?.requestParameters?.nonce === this.#head.Nonce) tally.until = time;
  }

  #begin(digest: OpenDigest): undefined {
    const before = this.#open;
    const isChained = before
      ? digest.previous === before.leaf.toString('hex') && digest.from === before.to
      : digest.from < this.#head.First || (digest.from === this.#head.First && digest.previous === '');
    if (!isChained) throw mismatch(`the digest before ${digest.name} was withheld or replaced`);
    if (before) this.#close(before);
    else if (digest.previous !== '' && this.#saved === undefined) this.hasGap = true;
    if (digest.previous === this.#saved?.digest.leaf) this.isLinked = true;
    this.#open = digest;
  }

  #close({ name, from, count, hash: expected, sum, tally, leaf }: OpenDigest): void {
    if (tally.entries === count && sum.digest('hex') === expected) {
      for (const key of ['entries', 'orders', 'withoutBody'] as const) this.tally[key] += tally[key];
      for (const [key] of ROLLBACKS) if (tally[key]) this.tally[key] = tally[key];
      this.tally.since ??= tally.since;
      this.tally.until ??= tally.until;
    } else if (from < this.#head.First && tally.entries === 0 && count > 0) {
      this.hasGap ||= this.isLinked || this.#saved === undefined;
    } else {
      const problem =
        tally.entries === count
          ? 'an entry was changed or replaced'
          : `it covers ${count} entries, but the server gave ${tally.entries}`;
      throw mismatch(`your entries do not match the digest in ${name}: ${problem}`);
    }
    if (leaf.toString('hex') === this.#saved?.digest.leaf) this.isLinked = true;
  }
}
