/**
 * The refusal of data in a form that this program no longer reads: docs/internals/decisions/compatibility.md. `convert/` finds such
 * data before a start. Readers below that folder use the sentence too, so that they never call such data damaged.
 */

/** `what` names the data, such as "the data folder /srv/lockholm". `row` is the unauthenticated row that shows the form. */
export const earlierFormMessage = (what: string, row?: string): string =>
  `${what} is in an earlier form, which commit 3af76ff0 of Lockholm still opens and this version does not` +
  `${row === undefined ? '' : ` (if no older version ever wrote it, its row ${row} was tampered with)`}; nothing was changed`;

export class EarlierFormError extends Error {
  override readonly name = 'EarlierFormError';
  constructor(what: string, row?: string) {
    super(earlierFormMessage(what, row));
  }
}
