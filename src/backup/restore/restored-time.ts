/** The time of the state that a restored server has, as the operator operations report it. */
import { isoTime } from '@lockholm/base/aws/operator-shapes';

export interface RestoredState {
  /** In ISO 8601 format. */
  readonly RestoredTo: string;
  /**
   * Set after `lockholm recover --keep` on a single server. `RestoredTo` is then the time of the audit log's
   * last event, and the database may be older than the audit log.
   */
  readonly MayBeOlder?: boolean | undefined;
}

export const restoredStateOf = ({ time, isKept }: { readonly time: number; readonly isKept?: true }) => ({
  RestoredTo: isoTime(time),
  ...(isKept && { MayBeOlder: true }),
});

export const restoredTimeText = ({ RestoredTo, MayBeOlder }: RestoredState): string =>
  MayBeOlder ? `${RestoredTo} or earlier` : RestoredTo;
