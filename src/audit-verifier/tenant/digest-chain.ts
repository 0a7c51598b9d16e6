/**
 * Verifies that a tenant was given all of its entries in the audit log.
 *
 * The server logs *digests* for each account. A digest has the count and the hash of the account's entries in
 * a range, and the hash of the previous digest (../log/account-digest.ts). This file recomputes each digest
 * from the entries that the server supplied, in constant memory, so a withheld or changed entry causes a
 * mismatch.
 *
 * The *evidence* is what the server supplies, and its first record is the *head*. A check begins with a
 * logged call that has a random *nonce*, which shows that the evidence is fresh. An entry has an *envelope*,
 * whose hash is its *leaf* in the log's Merkle tree, and a *body* with the details.
 */
import { createHash, type Hash, hash } from 'node:crypto';
import { TlogError } from '@lockholm/base/tlog/error';
import type { ApprovalCheck } from '../approvals/replay.ts';
import { type AccountDigest, isDigest, parseDigest } from '../log/account-digest.ts';
import { type Envelope, JOURNAL_GAP, leafHash, type ParsedEvent } from '../log/entry.ts';
import { parseEntry } from '../log/whole-log.ts';
import type { Entry, EvidenceHeader } from './evidence.ts';
import type { SavedLogCheck } from './saved-state.ts';

/** The summary of a run of entries. Times are in ISO 8601. */
export interface EntrySummary {
  entries: number;
  /** The entries that record a legal order. */
  orders: number;
  /** The entries without a body, because it may name resources of other accounts. */
  withoutBody: number;
  /** When the operator last accepted database rows that contradicted the audit log. */
  rowsAccepted?: string | undefined;
  /** When the operator last accepted an audit log that may contradict its checkpoints. */
  logAccepted?: string | undefined;
  /** When the server was last restored from a backup. */
  restored?: string | undefined;
  /** The time of the recovery point that the server was last restored to. */
  restoredTo?: string | undefined;
  /** The time of the first entry. */
  since?: string | undefined;
  /** The time of the last call with a nonce, which begins a check. */
  until?: string | undefined;
}

/** The digest whose entries are being read. `sum` is the running hash of those entries. */
interface OpenDigest extends AccountDigest {
  readonly index: number;
  readonly name: string;
  readonly leaf: Buffer;
  readonly sum: Hash;
  /** The number of entries that the evidence has given for it. */
  given: number;
}

/**
 * The operator's events that may have undone a tenant's changes, each with the member of Tally that records
 * its latest time.
 */
const ROLLBACKS = [
  ['rowsAccepted', 'AcceptRows'],
  ['logAccepted', 'BeginNewLog'],
  ['restored', 'AccountRestored'],
] as const;

const mismatch = (problem: string) => new TlogError('mismatch', problem);
/** The most gaps that a check lists. It keeps the oldest. */
const GAPS_MAX = 100;

/**
 * Whether the server may withhold this entry's body, because the body can name the resources of other
 * accounts. That applies to operator actions on several accounts, and to summaries of throttled calls.
 */
const mayLackBody = ({ type, name, inBody }: Envelope): boolean =>
  type === 'LockholmEvent' &&
  (name === 'CallsThrottled' || (!name.includes('Order') && String(inBody).includes('resources')));

/**
 * Checks the digests and entries of one account. Call `add` for each in order, then `end`. Methods throw
 * TlogError.
 */
export class DigestChain {
  /**
   * The summary of the entries. This and the other public fields can be trusted only after `end` has
   * returned, and the last digest has been proved to be in the tree.
   */
  readonly tally: EntrySummary = { entries: 0, orders: 0, withoutBody: 0 };
  /** The periods for which the server has recorded that calls may be missing. */
  readonly gaps: { readonly from: string; readonly to: string }[] = [];
  /** Whether the entries include the call with the evidence's nonce. */
  isFresh = false;
  /** Whether that call reported that the server refuses some of the account's database rows. */
  hasRefusedRows = false;
  /**
   * The length of the shortest prefix of the log whose removal would explain the missing entries, or 0 if
   * none are missing.
   */
  missingBefore = 0;
  /** Whether the chain includes the saved digest. */
  isLinked = false;
  /** Whether the evidence lacks entries after the saved digest. */
  hasSkipped = false;
  readonly #head: EvidenceHeader;
  readonly #saved: SavedLogCheck | undefined;
  readonly #approvals: ApprovalCheck;
  readonly #accessKeyId: string | undefined;
  #open: OpenDigest | undefined;

  constructor(
    head: EvidenceHeader,
    saved: SavedLogCheck | undefined,
    approvals: ApprovalCheck,
    accessKeyId?: string,
  ) {
    this.#accessKeyId = accessKeyId;
    this.#head = head;
    this.#saved = saved;
    this.#approvals = approvals;
  }

  /** Checks the next entry. Returns its event, or undefined if the entry is a digest. */
  add(entry: Entry): ParsedEvent | undefined {
    const bytes = { envelope: Buffer.from(entry.Envelope), body: Buffer.from(entry.Body ?? '', 'base64') };
    const { event, name } = this.#parse(entry.Index, bytes);
    const leaf = leafHash(bytes.envelope);
    if (isDigest(bytes)) {
      const sum = createHash('sha256');
      return this.#begin({ ...parseDigest(bytes), index: entry.Index, name, leaf, sum, given: 0 });
    }
    if (this.#open === undefined) throw mismatch(`no digest covers ${name}: a digest was withheld`);
    if (event.envelope.type === 'LockholmEvent' && event.envelope.name === 'CreateAccount')
      this.#approvals.beginAccount();
    this.#approvals.add(event, name);
    this.#open.sum.update(leaf);
    this.#open.given += 1;
    this.#count(event);
    return event;
  }

  /** Returns the last digest, whose inclusion in the tree proves the whole chain. */
  end(): Pick<OpenDigest, 'index' | 'leaf' | 'to' | 'journal'> {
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

  #count({ envelope: { name, type, time }, body }: ParsedEvent): void {
    const { tally } = this;
    tally.entries += 1;
    tally.since ??= time;
    if (body === undefined) tally.withoutBody += 1;
    const nonce = name === 'GetCheckpoint' ? body?.requestParameters?.nonce : undefined;
    if (nonce !== undefined) tally.until = time;
    if (nonce === this.#head.Nonce && this.#isOwnCall(body)) {
      this.isFresh = true;
      this.hasRefusedRows ||= body?.additionalEventData?.hasRefusedRows === true;
    }
    if (type !== 'LockholmEvent') return;
    if (name.includes('Order')) tally.orders += 1;
    for (const [key, event] of ROLLBACKS) if (name === event) tally[key] = time;
    if (name === 'AccountRestored')
      tally.restoredTo = String(body?.additionalEventData?.restoredTo ?? 'an unknown time');
    if (name !== JOURNAL_GAP || this.gaps.length >= GAPS_MAX) return;
    const { from = 'an unknown time', to = time } = body?.additionalEventData ?? {};
    this.gaps.push({ from: String(from), to: String(to) });
  }

  /**
   * Whether the call was made with the checker's own access key. A proxy could otherwise repeat the nonce
   * with its own key, and reply with its own log. With `--dev`, calls may have no key.
   */
  #isOwnCall(body: ParsedEvent['body']): boolean {
    const caller = body?.userIdentity?.accessKeyId;
    return caller === undefined || caller === (this.#accessKeyId ?? caller);
  }

  #begin(digest: OpenDigest): undefined {
    const before = this.#open;
    const begin = beginOf(this.#head);
    const isChained = before
      ? digest.previous === before.leaf.toString('hex') && digest.from === before.to
      : digest.from < begin || (digest.from === begin && digest.previous === '');
    if (!isChained) throw mismatch(`the digest before ${digest.name} was withheld or replaced`);
    if (before) this.#close(before);
    else {
      this.missingBefore = digest.from;
      this.hasSkipped = digest.previous !== '' && digest.from > (this.#saved?.digest.to ?? Infinity);
      this.#link(digest.previous);
    }
    this.#approvals.beginDigest(digest.journal.rules, digest.name);
    this.#open = digest;
  }

  #close({ name, start, count, hash: expected, journal, sum, given, leaf }: OpenDigest): void {
    // Accept a digest without its entries if they have expired or were left out. Only a prefix of the log can
    // be missing, so all digests before it must lack their entries too.
    if (given === 0 && count > 0 && this.tally.entries === 0 && start < beginOf(this.#head)) {
      this.missingBefore = start + 1;
      this.hasSkipped ||= this.isLinked;
      this.#approvals.skip();
    } else if (given !== count || sum.digest('hex') !== expected) {
      const problem =
        given === count
          ? 'an entry was changed or replaced'
          : `it covers ${count} entries, but the server gave ${given}`;
      throw mismatch(`your entries do not match the digest in ${name}: ${problem}`);
    }
    this.#approvals.endDigest(journal.rules, name, given > 0);
    this.#link(leaf.toString('hex'));
  }

  #link(leaf: string): void {
    if (leaf !== this.#saved?.digest.leaf) return;
    this.isLinked = true;
    this.#approvals.resume(this.#saved.replay);
  }
}

/** Returns the index at which the evidence claims to begin. */
export const beginOf = ({ First, From }: EvidenceHeader): number => Math.max(First, From);
