/** Functions that all replayed changes of keys share. */

import { type AccountRegion, type KeyId, parseKeyId, parseKmsArn } from '../../core/ids.ts';
import type { EncodedEvent } from '../../platform/audit/contract.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import type { Kms, StoredKey } from '../../services/kms/kms.ts';
import { commitWithEvent, type EventParts } from '../server-event.ts';

export interface ReplayParts extends EventParts {
  readonly kms: Kms;
}

/** Returns the key with this ARN, or undefined if the ARN is invalid or the key does not exist. */
export async function findKey(arn: string, kms: Kms): Promise<StoredKey | undefined> {
  const name = keyName(arn);
  return name && kms.keys.get(name.place, name.id);
}

/** Parses the ARN of a key, or returns undefined. */
export function keyName(arn: string): { readonly place: AccountRegion; readonly id: KeyId } | undefined {
  const parsed = parseKmsArn(arn);
  const id = parsed?.resource.startsWith('key/') ? parseKeyId(parsed.resource.slice(4)) : undefined;
  return parsed && id && { place: parsed, id };
}

/** Commits a replayed change with its event, and resolves when the event is in the journal. */
export const commitReplayed = (parts: ReplayParts, event: EncodedEvent, change: RowsChange): Promise<void> =>
  commitWithEvent(parts, event, (committed) => parts.kms.rows.commit({ ...change, event: committed }));
