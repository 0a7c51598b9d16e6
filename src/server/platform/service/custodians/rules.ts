/** The rules of a server's custodians: docs/internals/formats/approvals.md. */

import type { JsonObject } from '../../../../base/text/json.ts';
import type { Witness } from '../../audit/log-tree.ts';
import type { Rows } from '../../database/rows-contract.ts';
import { defineTable } from '../../database/table.ts';

/** The kinds of action that need approval, with what each allows. An action without a rule is closed. */
export const coveredActions = {
  accounts: 'create accounts',
  credentials: "create or reactivate access keys, and replace an account's age recipient",
  'policy-reset': 'reset the policy of a key that its account can no longer manage',
  restore:
    'promote a restored server, resume its accounts, accept rows that were put back, and claim a disputed bucket',
  'erase-backups': 'prune or delete backups',
  clock: 'confirm the clock, so that held deletions run',
  settings: 'change the settings that decide access or retention',
  seal: 'add or remove a slot of the seal, or rotate it',
  disclose: 'disclose content under a legal order',
  rules: 'change these rules',
} as const;
export type CoveredAction = keyof typeof coveredActions;

export const approvingRoles = ['custodian', 'counsel'] as const;
/** Everyone in the rules may request an action. An `operator` may do only that. */
export const roles = [...approvingRoles, 'reviewer', 'operator'] as const;
export type Role = (typeof roles)[number];

/** The number of approvals from each role. The requester never counts, and each person counts for one role. */
export type Quorum = Readonly<Partial<Record<(typeof approvingRoles)[number], number>>>;

export interface Person {
  readonly name: string;
  readonly roles: readonly Role[];
  /** An OpenSSH public key, without a comment. */
  readonly sshKey: string;
}

export interface Rules {
  readonly people: readonly Person[];
  readonly actions: Readonly<Partial<Record<CoveredAction, Quorum>>>;
  /** The longest delay of a tenant's notice of a legal order. With 0, notice is always immediate. */
  readonly maxNoticeDelayDays: number;
  /** Both or neither. An approved action waits until so many of the witnesses have cosigned a checkpoint. */
  readonly witnesses?: readonly Witness[];
  readonly cosignatures?: number;
}

export interface RulesRecord {
  readonly rules: Rules;
  /** The hexadecimal SHA-256 of `rules` as canonical JSON. */
  readonly hash: string;
  /** The approved values of settings, by their names in the settings file. */
  readonly settings?: JsonObject;
  /** It is 1 for the first rules, and rises with each change of this record. */
  readonly serial: number;
  /** The times of `custodians init` and of the last change, in milliseconds since the epoch. */
  readonly established: number;
  readonly changed: number;
}

export const rulesTable = defineTable<RulesRecord>({
  name: 'custodian-rules',
  sinceSchema: 9,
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

/** Describes a quorum, as in "2 custodians and 1 counsel". */
export const quorumInWords = (quorum: Quorum): string =>
  approvingRoles
    .filter((role) => quorum[role] !== undefined)
    .map((role) => `${quorum[role]} ${role}${role === 'custodian' && quorum[role] !== 1 ? 's' : ''}`)
    .join(' and ');
