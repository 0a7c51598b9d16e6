/**
 * The options `--key` and `--witness`, which name the public keys to trust when an audit log or a signed
 * custody report is verified. `--key` is the server's signing key, and a witness is an independent service
 * that cosigns the log.
 */

import type { Trust } from '@lockholm/audit-verifier/log/trust';
import { TlogError } from '@lockholm/base/tlog/error';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { EXIT_LOG_WRONG, keyOption } from './saved-checkpoint.ts';

/** The warning for a key that the user has not named, and that was not saved earlier. */
export const UNPINNED =
  'This key came with the evidence. Compare it with the server’s, or give it with --key.';

export const addTrustOptions = optionGroup((command) =>
  command
    .option(
      '--key <key>',
      'the verifier key of the audit log, NAME+ID+KEY (default: the saved key or the profile’s key, or else the key that comes with the evidence)',
    )
    .option(
      '--witness <key>',
      'require the cosignature of the witness with this verifier key; may be repeated',
      (value: string, before: readonly string[] = []) => [...before, value],
    ),
);

export type TrustOptions = OptionsOf<typeof addTrustOptions>;

export const parseTrust = ({ key, witness = [] }: TrustOptions): Trust => ({
  key: key === undefined ? undefined : keyOption('log', key),
  witnesses: witness.map((text) => keyOption('witness', text)),
});

/** Rethrows an error. A verification error becomes a Failure with the exit code `EXIT_LOG_WRONG`. */
export function failCheck(error: unknown, advice?: string): never {
  if (!(error instanceof TlogError)) throw error;
  throw new Failure(
    `The check failed: ${error.message}.${advice ? `\n${advice}.` : ''}`,
    EXIT_LOG_WRONG,
    error,
  );
}
