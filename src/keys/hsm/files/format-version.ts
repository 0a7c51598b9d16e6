/** Refuses an HSM's store or backup that another version of Lockholm has written. */
import { developmentDataMessage } from '../../../base/development-data.ts';
import { HsmError } from '../protocol/errors.ts';

/** Throws `refused` unless `found` is the `current` version of a format. `what` names the data. */
export function requireFormatVersion(what: string, found: number, current: number): void {
  if (found < current) throw new HsmError('refused', developmentDataMessage(what));
  if (found > current)
    throw new HsmError(
      'refused',
      `${what} was written by a newer version of Lockholm: run that version or a later one. Nothing was changed`,
    );
}
