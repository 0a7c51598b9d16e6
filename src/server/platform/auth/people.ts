/**
 * The people who have signed in: docs/internals/decisions/sign-in.md.
 *
 * Sessions are not stored, so a person's row ends them by counting. Each session carries the row's
 * `generation` as it was when its chain began, at a token or at a lasting key. A removal raises the number,
 * and refuses all lower ones. A time would not do: a session that renews itself while the removal waits for
 * the disk would be issued after that time, and survive.
 */

import { hash } from 'node:crypto';
import type { Caller, SessionClaims, SignedInPerson } from '../../../base/aws/call.ts';
import { accessDenied } from '../../../base/errors.ts';
import { type AccountId, FIRST_ACCOUNT } from '../../../base/ids.ts';
import { toAccountOfRow } from '../database/charges.ts';
import type { Rows, RowsChange, Stored } from '../database/rows-contract.ts';
import { defineTable } from '../database/table.ts';

/** Times are milliseconds since the epoch. */
export interface PersonRow extends SignedInPerson {
  /** The account of the first session, which pays for the row. */
  readonly account: AccountId;
  /** The most recent earlier names, oldest first. Version 0.5.0 recorded none. */
  readonly formerNames?: readonly string[];
  readonly firstSignIn: number;
  /** It is rewritten at most daily. */
  readonly lastSignIn: number;
  /** Present while the person's tokens are refused. */
  readonly removed?: number;
  /** The generation that new sessions get. */
  readonly generation: number;
  /** The lowest generation that is valid in all accounts. */
  readonly validFrom: number;
  /** A higher limit for each account that has since ended the person's sessions in it. */
  readonly validFromIn: Readonly<Record<string, number>>;
}

/** Keyed by `personId`. A row is written before the person's first session, and is never deleted. */
export const personTable = defineTable<PersonRow>({
  name: 'person',
  sinceSchema: 15,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  standIn: lostPerson,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfRow,
});

/**
 * The lost row may have had a removal, so its stand-in has one, which an administrator can undo. No count of
 * removals reaches the seconds since the epoch, so that generation ends all earlier sessions. The next
 * sign-in writes the issuer, the subject and the name again.
 */
function lostPerson(id: string, now: number): PersonRow {
  const generation = Math.floor(now / 1000);
  const unknown = { issuer: '', subject: id, name: `unknown-${id.slice(0, 12)}`, account: FIRST_ACCOUNT };
  const times = { firstSignIn: now, lastSignIn: now, removed: now };
  return { ...unknown, ...times, generation, validFrom: generation, validFromIn: {} };
}

export const personId = ({ issuer, subject }: Pick<SignedInPerson, 'issuer' | 'subject'>): string =>
  hash('sha256', JSON.stringify([issuer, subject]), 'hex');

/** The members that every credential inherits from its creator, and gives to its own callers. */
export type Lineage = Pick<Caller, 'operatorCredential' | 'person'>;

export const lineageOf = ({ operatorCredential, person }: Lineage): Lineage => ({
  ...(operatorCredential && { operatorCredential }),
  ...(person && { person }),
});

/** Resolves with undefined for a credential that derives from no person. */
export const findPersonRow = async (
  rows: Rows,
  { person }: Lineage,
): Promise<Stored<PersonRow> | undefined> => (person ? rows.get(personTable, personId(person)) : undefined);

/** Whether the session derives from a person who has been removed since. `row` is from `findPersonRow`. */
export const isEndedByRemoval = (
  { person, generation = -1, account }: SessionClaims,
  row: PersonRow | undefined,
): boolean =>
  person !== undefined && (row === undefined || generation < (row.validFromIn[account] ?? row.validFrom));

/** Returns the row that ends the person's present sessions in one account, or by default in all. */
export function withSessionsEnded(row: PersonRow, account?: AccountId): PersonRow {
  const generation = row.generation + 1;
  return account === undefined
    ? { ...row, generation, validFrom: generation, validFromIn: {} }
    : { ...row, generation, validFromIn: { ...row.validFromIn, [account]: generation } };
}

/**
 * Returns the condition that a commit MUST include if it creates or activates a lasting key. Rejects with
 * AccessDeniedException if the caller derives from a removed person, who could otherwise replace keys faster
 * than a removal finds them.
 */
export async function checkKeyCreator(rows: Rows, caller: Caller): Promise<RowsChange> {
  const row = await findPersonRow(rows, caller);
  if (row?.value.removed !== undefined)
    throw accessDenied(
      `These credentials derive from ${row.value.name}, who was removed, so they cannot create or activate keys. ` +
        'Ask an administrator to replace them.',
    );
  return row === undefined ? {} : personTable.expect(row);
}
