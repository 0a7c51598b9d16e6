/** The keys that a tenant trusts when it verifies a log or a report. */
import type { Command } from 'commander';
import { TlogError } from '../../core/tlog/merkle.ts';
import { findCosignature, type Note, parseVerifierKey, type VerifierKey } from '../../core/tlog/note.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';

/** The evidence is wrong or malformed. A check that could not run exits with 1. */
export const EXIT_UNVERIFIED = 3;
export const UNPINNED = 'This key came with the evidence. Compare it with the server’s, or give it with --key.';

export interface TrustOptions {
  readonly key?: string;
  readonly witness?: readonly string[];
}

export interface Trust {
  readonly key: VerifierKey | undefined;
  readonly witnesses: readonly VerifierKey[];
}

export const addTrustOptions = (command: Command): Command =>
  command
    .option('--key <key>', 'the verifier key of the server’s log, NAME+ID+KEY')
    .option(
      '--witness <key>',
      'require the cosignature of the witness with this verifier key; may be repeated',
      (value: string, before: readonly string[] = []) => [...before, value],
    );

export function parseTrust({ key, witness = [] }: TrustOptions): Trust {
  try {
    return {
      key: key === undefined ? undefined : parseVerifierKey('log', key),
      witnesses: witness.map((text) => parseVerifierKey('witness', text)),
    };
  } catch (error) {
    throw error instanceof TlogError ? new Failure(`An option is not valid: ${error.message}.`, EXIT_USAGE) : error;
  }
}

/** Throws TlogError unless every witness has cosigned the note. */
export function requireCosignatures(note: Note, witnesses: readonly VerifierKey[]): void {
  const absent = witnesses.find((witness) => findCosignature(note, witness) === undefined);
  if (absent === undefined) return;
  throw new TlogError(
    'mismatch',
    `the witness ${absent.name} has not cosigned the checkpoint. It is unreachable, was not asked, or has seen another log`,
  );
}

/** Rethrows an error, as a Failure with its own exit code if the evidence is wrong. */
export function failCheck(error: unknown): never {
  if (!(error instanceof TlogError)) throw error;
  throw new Failure(`The check failed: ${error.message}.`, EXIT_UNVERIFIED, error);
}
