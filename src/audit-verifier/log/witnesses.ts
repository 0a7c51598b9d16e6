/**
 * Validates the list of witnesses, and checks their cosignatures. A witness is an independent service that
 * cosigns the audit log's checkpoints (signed statements of its size and root hash), so that a server cannot
 * show different logs to different readers.
 */
import { TlogError } from '@lockholm/base/tlog/error';
import { findCosignature, type Note, parseVerifierKey, type VerifierKey } from '@lockholm/base/tlog/note';

export interface Witness {
  /** Its verifier key, `NAME+ID+KEY`. */
  readonly key: string;
  /** Its base URL, to which `/add-checkpoint` is appended. */
  readonly url: string;
}

const MAX_WITNESSES = 8;

/** Throws TlogError unless the witnesses are well-formed, and each has a key of its own. */
export function checkWitnesses(witnesses: readonly Witness[]): void {
  const malformed = (problem: string) => new TlogError('malformed', problem);
  if (witnesses.length > MAX_WITNESSES) throw malformed(`there may be at most ${MAX_WITNESSES} witnesses`);
  const keys = new Set(
    witnesses.map(({ key }) => parseVerifierKey('witness', key).publicKey.toString('hex')),
  );
  if (keys.size < witnesses.length) throw malformed('two witnesses have the same key');
  if (
    !witnesses.every(({ url }) => /^https?:\/\/[!-~]+$/.test(url) && !/[?#@]/.test(url) && URL.canParse(url))
  )
    throw malformed('the URL of a witness must be http or https, without a password or a query');
}

/** Returns when each witness cosigned. Throws TlogError unless all of them have. */
export const requireCosignatures = (note: Note, witnesses: readonly VerifierKey[]) =>
  witnesses.map((witness) => {
    const found = findCosignature(note, witness);
    if (found === undefined)
      throw new TlogError(
        'mismatch',
        `${witness.name} has not cosigned the checkpoint. Ask its owner whether it was down, does not know this log, or refused a log that was put back`,
      );
    return { Name: witness.name, Cosigned: new Date(found.time).toISOString() };
  });
