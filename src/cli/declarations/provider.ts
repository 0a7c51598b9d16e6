/** The hosting provider that a tenant declares for its own HSM host. */

import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { type Answers, jurisdictionsIn } from './answers.ts';

/**
 * Parses `--provider` and `--provider-jurisdiction`, or returns undefined without a provider. Throws Failure
 * if they are invalid.
 */
export function providerIn({
  provider,
  providerJurisdiction,
}: Pick<Answers, 'provider' | 'providerJurisdiction'>) {
  const Provider = String(provider ?? '').trim();
  const Jurisdictions = jurisdictionsIn(String(providerJurisdiction ?? ''));
  if (Jurisdictions.length > 0 && ['', OWN_PREMISES].includes(Provider))
    throw new Failure('--provider-jurisdiction needs --provider with a name.', EXIT_USAGE);
  return Provider === '' ? undefined : { Provider, Jurisdictions };
}
