/**
 * Counts each KMS key's outputs from the audit log: its ciphertexts, and the plaintexts and plaintext data
 * keys that each principal received. The counts outlive the key, because that data does too.
 */

import { parseBody } from '@lockholm/audit-verifier/log/entry';
import type { JournalEntry } from '../contract.ts';
import type { EntryFacts } from '../entry-facts.ts';
import type { Reducer } from '../follower/fold.ts';

export interface KeyOutputs {
  /** Ciphertexts and wrapped data keys. */
  readonly ciphertexts: number;
  readonly dataKeys: ReadonlyMap<string, number>;
  readonly plaintexts: ReadonlyMap<string, number>;
  /** Set if entries of the audit log were lost or damaged, so that the counts may be too low. */
  readonly isIncomplete?: true;
}

/**
 * The outputs of a successful call, by operation. `clear` names the count for an output in plaintext. Outputs
 * are attributed to the last key that the call used.
 */
const kinds: Readonly<
  Record<string, { readonly ciphertext: boolean; readonly clear?: 'dataKeys' | 'plaintexts' }>
> = {
  Encrypt: { ciphertext: true },
  ReEncrypt: { ciphertext: true },
  GenerateDataKey: { ciphertext: true, clear: 'dataKeys' },
  GenerateDataKeyWithoutPlaintext: { ciphertext: true },
  GenerateDataKeyPair: { ciphertext: true, clear: 'dataKeys' },
  GenerateDataKeyPairWithoutPlaintext: { ciphertext: true },
  Encapsulate: { ciphertext: true, clear: 'dataKeys' },
  Decrypt: { ciphertext: false, clear: 'plaintexts' },
  Decapsulate: { ciphertext: false, clear: 'plaintexts' },
  DeriveSharedSecret: { ciphertext: false, clear: 'plaintexts' },
};

/**
 * Computes the counts from the log's entries, and stores them with `put(topic, name, value)`. The topic is
 * the key's ARN. The names are `ciphertexts`, `dataKeys PRINCIPAL` and `plaintexts PRINCIPAL`. The empty
 * topic counts the gaps (lost entries) in the log.
 */
export const outputCounts: Reducer<number> = {
  name: 'outputs',
  apply(entry, facts, put) {
    const kind = Object.hasOwn(kinds, facts.name) ? kinds[facts.name] : undefined;
    const key = facts.uses.at(-1)?.keyArn;
    if (kind === undefined || key === undefined || facts.errorCode !== undefined) return;
    if (kind.ciphertext) put(key, 'ciphertexts', 1);
    if (kind.clear !== undefined) put(key, countName(kind.clear, principalOf(entry, facts)), 1);
  },
  gap: (_, put) => put('', '', 1),
  merge: (earlier, later) => earlier + later,
};

/**
 * Returns the name of a principal's count. All sessions of a role share one count, because callers choose
 * their session names and could otherwise add any number of counts.
 */
function countName(clear: string, principal: string): string {
  const isSession = principal.startsWith('arn:aws:sts:');
  return `${clear} ${isSession ? `${principal.slice(0, principal.lastIndexOf('/') + 1)}*` : principal}`;
}

export function keyOutputsIn(counts: ReadonlyMap<string, number>): KeyOutputs {
  const byPrincipal = (prefix: string) =>
    new Map(
      [...counts].flatMap(([name, n]) => (name.startsWith(prefix) ? [[name.slice(prefix.length), n]] : [])),
    );
  return {
    ciphertexts: counts.get('ciphertexts') ?? 0,
    dataKeys: byPrincipal('dataKeys '),
    plaintexts: byPrincipal('plaintexts '),
  };
}

/**
 * Returns the caller's ARN. For an entry that was read from storage, the ARN is in the entry's body, which
 * may have been erased.
 */
function principalOf(entry: JournalEntry, { caller }: EntryFacts): string {
  if (caller !== undefined) return caller.arn;
  const { arn } = parseBody(entry)?.userIdentity ?? {};
  return typeof arn === 'string' ? arn : 'a principal whose name was erased';
}
