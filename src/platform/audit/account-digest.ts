/** The entries by which an account checks that its log is complete: docs/formats/log-tree.md, "Digests". */
import { createHash } from 'node:crypto';
import { accountInArn } from '../../core/ids.ts';
import { TlogError } from '../../core/tlog/merkle.ts';
import type { EncodedEvent } from './contract.ts';
import { envelopeIncludes, isOwnEvent, parseBody, parseEnvelope } from './entry.ts';

export const ACCOUNT_DIGEST = 'AccountDigest';

/** The `additionalEventData` of a digest. Hashes are in hexadecimal. */
export type AccountDigest = {
  /** Indexes; `to` is exclusive. `from` is the `to` of the previous digest. */
  readonly from: number;
  readonly to: number;
  /** The number of the account's entries in that range for which `isDigested` holds. */
  readonly count: number;
  /** SHA-256 over their leaf hashes, in order. */
  readonly hash: string;
  /** The leaf hash of the previous digest's entry; empty for the first. */
  readonly previous: string;
};

type WithEnvelope = Pick<EncodedEvent, 'envelope'>;

export const isDigest = (entry: WithEnvelope): boolean =>
  isOwnEvent(entry) && envelopeIncludes(entry, `"name":"${ACCOUNT_DIGEST}"`);

const [FAILED, SHARED] = [Buffer.from('"errorCode":'), Buffer.from('"shared":')];

/**
 * Whether digests cover an entry, whose envelope the account may then read: docs/decisions/tenant-proofs.md. Digests are
 * chained instead.
 */
export function isDigested(entry: WithEnvelope): boolean {
  if (envelopeIncludes(entry, FAILED) && !envelopeIncludes(entry, SHARED)) return false;
  if (!isOwnEvent(entry)) return true;
  const { name, account, resources } = parseEnvelope(entry);
  if (name === ACCOUNT_DIGEST || name === 'CounterSessionClosed') return false;
  return resources.every((arn) => accountInArn(arn) === account);
}

/** Returns `hash` of a digest. Each item has one or more leaf hashes. */
export function digestHash(leaves: Iterable<Uint8Array>): string {
  const sum = createHash('sha256');
  for (const hashes of leaves) sum.update(hashes);
  return sum.digest('hex');
}

/** Parses the body of a digest. The caller MUST have compared it with the hash in its envelope. Throws TlogError. */
export function parseDigest(entry: Pick<EncodedEvent, 'body'>): AccountDigest {
  const malformed = new TlogError('malformed', 'the body of a digest is erased or malformed');
  let data: Readonly<Record<string, unknown>>;
  try {
    data = parseBody(entry)?.additionalEventData ?? {};
  } catch {
    throw malformed;
  }
  const { from, to, count, hash, previous } = data;
  if (isCount(from) && isCount(to) && isCount(count) && isHash(hash) && (previous === '' || isHash(previous)))
    if (count <= to - from) return { from, to, count, hash, previous };
  throw malformed;
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0;
const isHash = (value: unknown): value is string => typeof value === 'string' && /^[0-9a-f]{64}$/.test(value);
