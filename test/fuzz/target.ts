/** What the fuzzer needs to know about a parser. */
import { ServiceError } from '../../src/base/errors.ts';

export interface Target {
  /** Valid inputs, from which the others are derived. */
  readonly seeds: readonly Buffer[];
  /** Returns undefined, or throws, if it refuses the input. */
  readonly parse: (input: Buffer) => unknown;
  /** Whether callers expect this error. Any other is a finding. */
  readonly isRefusal: (error: unknown) => boolean;
}
export type Targets = Readonly<Record<string, Target>>;

export const neverThrows = (): boolean => false;
export const clientError = (error: unknown): boolean =>
  error instanceof ServiceError && error.fault === 'client';
export const errorNamed = (name: string) => (error: unknown) => error instanceof Error && error.name === name;

export const ofBytes = (
  parse: Target['parse'],
  isRefusal: Target['isRefusal'],
  ...seeds: readonly (string | Uint8Array)[]
): Target => ({ parse, isRefusal, seeds: seeds.map((seed) => Buffer.from(seed)) });

export const ofText = (
  parse: (text: string) => unknown,
  isRefusal: Target['isRefusal'],
  ...seeds: readonly string[]
): Target => ofBytes((input) => parse(input.toString()), isRefusal, ...seeds);

/**
 * Cuts an input in two, as a network may. The place depends only on the input, so that a finding can be
 * repeated.
 */
export function inPieces(input: Buffer): Buffer[] {
  const at = input.reduce((sum, byte) => sum + byte, 0) % (input.length + 1);
  return [input.subarray(0, at), input.subarray(at)];
}
