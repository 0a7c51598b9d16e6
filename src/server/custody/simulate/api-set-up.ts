/**
 * Converts a server's deployment (the `SetUp` of set-up.ts: who runs it, where, and in which jurisdictions)
 * to and from its form in the custody report's API. A deployment is described from one account's point of
 * view, and the operator gets that of the first account.
 */

import type { SetUp } from '../../../base/aws/shapes/lockholm.ts';
import { validationError } from '../../../base/errors.ts';
import { type AccountId, FIRST_ACCOUNT } from '../../../base/ids.ts';
import { type Law, parseJurisdiction, unknownJurisdiction } from '../../../custody/jurisdictions.ts';
import type { ReporterParts } from '../model/parts.ts';
import { setUpOf, simulateSetUp } from './set-up.ts';

export async function declaredSetUp(sources: ReporterParts, account: AccountId): Promise<SetUp> {
  const { runBy, operatorLaws, machine, yourLaws } = await setUpOf(sources, account);
  const host =
    typeof machine === 'string'
      ? { Machine: machine, HostLaws: [] }
      : ({ Machine: 'rented', Host: machine.name, HostLaws: machine.laws } as const);
  return { RunBy: runBy, ...host, OperatorLaws: operatorLaws, YourLaws: yourLaws };
}

/**
 * Returns data sources for the custody report that simulate a server with this deployment. Throws a
 * validation error for an unknown jurisdiction.
 */
export function withSetUp(sources: ReporterParts, given: SetUp): Promise<ReporterParts> {
  const { RunBy, Machine, Host = 'host-provider', OperatorLaws, HostLaws, YourLaws } = given;
  return simulateSetUp(sources, sources.viewer ?? FIRST_ACCOUNT, {
    runBy: RunBy,
    operatorLaws: parseJurisdictions(OperatorLaws),
    machine: Machine === 'rented' ? { name: Host, laws: parseJurisdictions(HostLaws) } : Machine,
    yourLaws: parseJurisdictions(YourLaws),
  });
}

/** The most jurisdictions in one list. Each adds a government to evaluate. */
const MAX_JURISDICTIONS = 10;

function parseJurisdictions(texts: readonly string[]): readonly Law[] {
  if (texts.length > MAX_JURISDICTIONS)
    throw validationError(`A list of laws can have at most ${MAX_JURISDICTIONS}.`);
  return texts.map((text) => {
    const law = parseJurisdiction(text);
    if (law === undefined) throw validationError(unknownJurisdiction(text));
    return law;
  });
}
