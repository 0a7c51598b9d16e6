/** One attempt by the provider to comply with an order, and its outcome. */

/** `use`: the file, by having the key used. `material`: the key's material itself. */
export type Gain = 'material' | 'use';

export interface Attempt {
  readonly got: readonly Gain[];
}

/** The errors by which servers and HSMs refuse an order. Any other error is a failure of the tour. */
const refusals = ['KMS.KMSInvalidStateException', 'not-allowed', 'wrong-credential', 'state'];

/** Runs an attempt to get the file, and records its success or refusal. Any other error is rethrown. */
export async function attempt(run: () => Promise<void>): Promise<Attempt> {
  try {
    await run();
    return { got: ['use'] };
  } catch (error) {
    const { name, code } = error as { name: string; code?: string };
    if (refusals.some((known) => known === name || known === code)) return { got: [] };
    throw error;
  }
}
