/**
 * The refusal of data from before version 0.3.0: docs/internals/decisions/compatibility.md. `server/convert/`
 * finds such data before a start. Readers below that folder use the sentence too, so that they never call
 * such data damaged.
 */

/**
 * `what` names the data, such as "the data folder /srv/lockholm". `row` is the unauthenticated row that shows
 * the form.
 */
export const earlierFormMessage = (what: string, row?: string): string =>
  `${what} is too old for this version: open it with Lockholm 0.3.0 first` +
  `${row === undefined ? '' : ` (if 0.3.0 has already served it, its row ${row} was forged)`}; nothing was changed`;

export class EarlierFormError extends Error {
  override readonly name = 'EarlierFormError';
  constructor(what: string, row?: string) {
    super(earlierFormMessage(what, row));
  }
}
