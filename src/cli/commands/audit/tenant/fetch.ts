/**
 * Fetches the evidence with which a tenant verifies its audit log: a signed checkpoint, the account's
 * entries, the digests that cover them, and Merkle proofs. A *digest* is a log entry with the count and hash
 * of an account's entries since its previous digest, so the digests form a chain. The server may be hostile.
 * This module streams the records, with two pages in memory at a time, and does not verify them.
 */

import { parseDigest } from '@lockholm/audit-verifier/log/account-digest';
import {
  type Entry,
  EVIDENCE_FORMAT,
  type Evidence,
  type EvidenceHeader,
  parseRecord,
  schemas,
} from '@lockholm/audit-verifier/tenant/evidence';
import type { SavedLogCheck } from '@lockholm/audit-verifier/tenant/saved-state';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import type { InputOf, NameIn } from '@lockholm/base/aws/shapes/operation-model';
import { randomUUID } from '@lockholm/base/crypto/random';
import { retry } from '@lockholm/base/scheduling/retry';
import { parseCheckpoint } from '@lockholm/base/tlog/checkpoint';
import { TlogError } from '@lockholm/base/tlog/error';
import { parseNote } from '@lockholm/base/tlog/note';
import Type from 'typebox';
import { type ApiClient, ApiFailure } from '../../../client/api-client.ts';
import { Failure } from '../../../terminal/failure.ts';

type Client = Pick<ApiClient, 'call'>;

const RETRY_MS = [250, 1000, 4000];
const pageSchema = Type.Object({ Entries: Type.Array(schemas.entry), Next: Type.Optional(Type.Integer()) });

/**
 * Yields the evidence. With `onlyNew`, it begins where the previous verification ended. Rejects with
 * TlogError or Failure.
 */
export async function* fetchEvidence(
  client: Client,
  saved: SavedLogCheck | undefined,
  onlyNew = false,
): Evidence {
  const { head, size } = await fetchHead(client, saved, onlyNew);
  yield head;
  const begin = Math.max(head.First, head.From);
  const entries = list(client, begin, size, false);
  let next = await entries.next();
  let Index: number | undefined;
  for await (const digest of list(client, await findChain(client, head, begin, size), size, true)) {
    yield digest;
    Index = digest.Index;
    const { from, to, count } = digestIn(digest);
    // Omit a digest's entries if some have expired, because its hash can no longer prove the remaining ones.
    const isWhole = from >= begin || (await countEntries(client, begin, to)) >= count;
    for (; !next.done && next.value.Index < to; next = await entries.next()) if (isWhole) yield next.value;
  }
  yield { Inclusion: (await call(client, 'GetLogProof', { Size: size, Index })).Inclusion };
}

/** Fetches the first record of the evidence, which has a fresh checkpoint. Also returns the log's size. */
async function fetchHead(client: Client, saved: SavedLogCheck | undefined, onlyNew: boolean) {
  // The nonce proves freshness: no earlier checkpoint or digest can include this call's event.
  const Nonce = randomUUID();
  // `First` is the index of the oldest retained entry. It is fetched before the checkpoint, so that the
  // checkpoint's last digest already records the expiry of all entries before `First`.
  const { First } = await call(client, 'GetCheckpoint', { Nonce });
  const { Rules, EarlierRules } = await call(client, 'GetCustodianRules', {});
  const { Account, Note, LogKey, Earlier } = await call(client, 'GetCheckpoint', {
    Fresh: true,
  });
  const given = { Format: EVIDENCE_FORMAT, Account, Nonce, Note, LogKey, First, From: 0, Earlier };
  const head = parseRecord(
    schemas.head,
    {
      ...given,
      Consistency: [],
      ...(Rules && { Rules }),
      ...(EarlierRules && { EarlierRules }),
    },
    'the server’s checkpoint',
  );
  const { origin, size } = parseCheckpoint(parseNote(Note).text);
  const old = saved && parseCheckpoint(parseNote(saved.note).text);
  if (saved === undefined || old === undefined || old.size > size) return { head, size };
  const { Consistency } = await call(client, 'GetLogProof', { Size: size, OldSize: old.size });
  const From = onlyNew && old.origin === origin ? saved.digest.to : 0;
  const proved = { ...head, From, OldSize: old.size, Consistency };
  return { head: parseRecord(schemas.head, proved, 'the server’s proof'), size };
}

const digestIn = ({ Body = '' }: Entry) => parseDigest({ body: Buffer.from(Body, 'base64') });

/**
 * Returns the index at which the newest chain of digests begins. `lockholm recover` starts a new chain, which
 * covers the old entries again.
 */
async function findChain(
  client: Client,
  { Earlier }: EvidenceHeader,
  begin: number,
  size: number,
): Promise<number> {
  let start = begin;
  if (Earlier.length === 0) return start;
  for await (const digest of list(client, begin, size, true))
    if (digestIn(digest).previous === '') start = digest.Index;
  return start;
}

async function countEntries(client: Client, from: number, to: number): Promise<number> {
  let count = 0;
  for await (const _ of list(client, from, to, false)) count += 1;
  return count;
}

/** Yields the account's entries from index `first` up to `To`. With `Digests`, yields its digests instead. */
async function* list(
  client: Client,
  first: number,
  To: number,
  Digests: boolean,
): AsyncGenerator<Entry, void> {
  for (let From = first; From < To; ) {
    const reply = await call(client, 'ListLogEntries', { From, To, Digests });
    const { Entries, Next = To } = parseRecord(pageSchema, reply, 'a page of entries');
    if (Next <= From) throw new TlogError('malformed', 'the server’s pages of entries do not advance');
    yield* Entries;
    From = Next;
  }
}

async function call<N extends NameIn<typeof model>>(
  client: Client,
  name: N,
  input: InputOf<typeof model, N>,
) {
  try {
    return await retry(() => client.call(model, name, input), {
      isTransient: (error) => error instanceof ApiFailure && error.code === 'ThrottlingException',
      attempts: RETRY_MS.length + 1,
      pauseMs: (failures) => RETRY_MS[failures - 1],
    });
  } catch (error) {
    if (!(error instanceof Failure))
      throw new TlogError('malformed', `the server’s reply to ${name} is malformed`);
    if (error instanceof ApiFailure && error.code === 'LogDamagedException')
      throw new TlogError('mismatch', error.message.replace(/\.$/, ''));
    throw error;
  }
}
