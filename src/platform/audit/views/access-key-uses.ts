/**
 * Derives from the journal when each access key and each role was last used (IAM API reference, "GetAccessKeyLastUsed"
 * and "RoleLastUsed").
 */
import type { JsonObject } from '../../../core/json.ts';
import type { EntryFacts } from '../entry.ts';
import type { Inventory } from './inventory.ts';
import { LatestRows } from './latest-rows.ts';

export type AccessKeyUse = {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly region: string;
  /** Such as `kms`. */
  readonly service: string;
};

/** The last use by long-term access key id, or by the unique id of a role. */
export class AccessKeyUsesView extends LatestRows<AccessKeyUse> {
  constructor(node: string, inventory: Inventory) {
    super(node, inventory, { rowPrefix: (id) => `access-key/${id}/`, parse });
  }

  /** A refused request counts too, because its signature was valid. Role sessions count as uses of the role. */
  apply(facts: EntryFacts): void {
    const { accessKeyId, principalId } = facts.caller ?? facts;
    const id =
      accessKeyId?.startsWith('AKIA') || accessKeyId?.startsWith('XKSA') ? accessKeyId : roleOf(principalId);
    if (id === undefined) return;
    const { time, region, source } = facts;
    this.record(id, { time, region, service: source.replace('.amazonaws.com', '') });
  }
}

/** Extracts the role's unique id from the principal id of a role session. */
const roleOf = (principalId = ''): string | undefined =>
  principalId.startsWith('AROA') ? principalId.split(':', 1)[0] : undefined;

const parse = ({ time, region, service }: JsonObject): AccessKeyUse | undefined =>
  typeof time === 'number' && typeof region === 'string' && typeof service === 'string'
    ? { time, region, service }
    : undefined;
