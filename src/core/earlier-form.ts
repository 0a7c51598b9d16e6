/**
 * The refusal of data in a form that this program no longer reads: docs/decisions/compatibility.md. `convert/` finds such
 * data before a start. Readers below that folder use the sentence too, so that they never call such data damaged.
 */

/** `what` names the data, such as "the data folder /srv/lockholm". */
export const earlierFormMessage = (what: string): string =>
  `${what} is in an earlier form, which commit 3af76ff0 of Lockholm still opens and this version does not; nothing was changed`;

export class EarlierFormError extends Error {
  override readonly name = 'EarlierFormError';
  constructor(what: string) {
    super(earlierFormMessage(what));
  }
}
