/**
 * Derives from the journal the last successful cryptographic use of each key (KMS API reference, "GetKeyLastUsage").
 */
import { parseKmsArn } from '../../../core/ids.ts';
import type { JsonObject } from '../../../core/json.ts';
import type { KeyLastUsageTrackingOperation } from '../../../core/shapes/kms.ts';
import type { EntryFacts } from '../entry.ts';
import type { Inventory } from './inventory.ts';
import { LatestRows } from './latest-rows.ts';

export type KeyUsage = {
  readonly operation: KeyLastUsageTrackingOperation;
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly eventId: string;
  readonly requestId: string;
};

const TRACKED: ReadonlySet<string> = new Set<KeyLastUsageTrackingOperation>([
  'Decrypt',
  'DeriveSharedSecret',
  'Encrypt',
  'GenerateDataKey',
  'GenerateDataKeyPair',
  'GenerateDataKeyPairWithoutPlaintext',
  'GenerateDataKeyWithoutPlaintext',
  'GenerateMac',
  'ReEncrypt',
  'Sign',
  'Verify',
  'VerifyMac',
  'Encapsulate',
  'Decapsulate',
]);
const isTracked = (name: string): name is KeyLastUsageTrackingOperation => TRACKED.has(name);

/** The last use by key ARN. Only the operations in `TRACKED` count. */
export class LastUsageView extends LatestRows<KeyUsage> {
  constructor(node: string, inventory: Inventory) {
    super(node, inventory, { rowPrefix, parse: parseUsage });
  }

  /** Counts every key that a call used, such as both keys of ReEncrypt. */
  apply(facts: EntryFacts): void {
    const { name, time, uses } = facts;
    if (uses.length === 0 || facts.errorCode !== undefined || !isTracked(name)) return;
    const usage: KeyUsage = { operation: name, time, eventId: facts.id, requestId: facts.requestId };
    for (const { keyArn } of uses) this.record(keyArn, usage);
  }
}

function rowPrefix(keyArn: string): string | undefined {
  const arn = parseKmsArn(keyArn);
  return arn && `usage/${arn.account}/${arn.region}/${arn.resource.replace('key/', '')}/`;
}

function parseUsage({ operation, time, eventId, requestId }: JsonObject): KeyUsage | undefined {
  if (typeof operation !== 'string' || !isTracked(operation) || typeof time !== 'number') return undefined;
  if (typeof eventId !== 'string' || typeof requestId !== 'string') return undefined;
  return { operation, time, eventId, requestId };
}
