/**
 * Stores the rules for multi-party approval, which state how many of the server's *custodians* (designated
 * approvers) must approve each sensitive operator action. audit-verifier/approvals/rules.ts defines the
 * rules.
 */

import type { Rules } from '@lockholm/audit-verifier/approvals/rules';
import type { JsonObject } from '@lockholm/base/text/json';
import type { Rows } from '../../database/rows-contract.ts';
import { defineTable } from '../../database/table.ts';

export interface RulesRecord {
  readonly rules: Rules;
  /** The hexadecimal SHA-256 of `rules` as canonical JSON. */
  readonly hash: string;
  /** The approved values of settings, by their names in the configuration file. */
  readonly settings: JsonObject;
  /** Starts at 1, and increases with each change to this record. */
  readonly serial: number;
  /** When the first rules were set, and when the record last changed, in milliseconds since the epoch. */
  readonly established: number;
  readonly changed: number;
}

export const rulesTable = defineTable<RulesRecord>({
  name: 'custodian-rules',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});
export const RULES_ROW = 'current';

/** Returns the rules in force, or undefined on a server without custodians. */
export const getRules = async (rows: Rows): Promise<RulesRecord | undefined> =>
  (await rows.get(rulesTable, RULES_ROW))?.value;
