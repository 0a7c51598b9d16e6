/** Names a policy's statement in a message. */

/** `id` is the statement's Sid, or its zero-based `position` if it has no Sid. */
interface StatementPlace {
  readonly id: string;
  readonly position?: number;
}

/** Whether only its position identifies the statement. */
export const isUnnamed = ({ id, position }: StatementPlace): boolean => id === String(position);

/**
 * Returns `statement SID`, or an ordinal such as `the 2nd statement`. A bare position would not say whether
 * it counts from 0 or from 1.
 */
export function statementName(statement: StatementPlace): string {
  if (!isUnnamed(statement)) return `statement ${statement.id}`;
  const number = Number(statement.id) + 1;
  const isTeen = Math.floor(number / 10) % 10 === 1;
  return `the ${number}${(!isTeen && ['th', 'st', 'nd', 'rd'][number % 10]) || 'th'} statement`;
}
