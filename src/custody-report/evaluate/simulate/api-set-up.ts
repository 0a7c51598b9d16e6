/**
 * Converts a server's deployment (the `SetUp` of set-up.ts: who runs it, where, and in which jurisdictions)
 * to and from its form in the custody report's API. A deployment is described from one account's point of
 * view, and the operator gets that of the company's account.
 */

import type { SetUp } from '@lockholm/base/aws/shapes/lockholm';
import { validationError } from '@lockholm/base/errors';
import { type AccountId, FIRST_ACCOUNT } from '@lockholm/base/ids';
import {
  type Jurisdiction,
  parseJurisdiction,
  unknownJurisdiction,
} from '@lockholm/custody-rules/jurisdictions';
import { getAccount } from '@lockholm/platform/auth/accounts';
import type { ReporterParts } from '../parts.ts';
import { setUpOf, simulateSetUp } from './set-up.ts';

/**
 * Returns the account in which the reader would create keys. For the operator, that is the company's account,
 * which the setting `sign-in-account` names, or else the first account.
 */
export async function accountOfReader({ viewer, machine, rows }: ReporterParts): Promise<AccountId> {
  if (viewer !== undefined) return viewer;
  const { signInAccount = FIRST_ACCOUNT } = await machine();
  return (await getAccount(rows, signInAccount)) === undefined ? FIRST_ACCOUNT : signInAccount;
}

export async function declaredSetUp(sources: ReporterParts, account: AccountId): Promise<SetUp> {
  const { runBy, operatorJurisdictions, machine, yourJurisdictions } = await setUpOf(sources, account);
  const host =
    typeof machine === 'string'
      ? { Machine: machine, HostJurisdictions: [] }
      : ({ Machine: 'rented', Host: machine.name, HostJurisdictions: machine.jurisdictions } as const);
  return {
    RunBy: runBy,
    ...host,
    OperatorJurisdictions: operatorJurisdictions,
    YourJurisdictions: yourJurisdictions,
  };
}

/**
 * Returns data sources for the custody report that simulate a server with this deployment. Throws a
 * validation error for an unknown jurisdiction.
 */
export async function withSetUp(sources: ReporterParts, given: SetUp): Promise<ReporterParts> {
  const {
    RunBy,
    Machine,
    Host = 'host-provider',
    OperatorJurisdictions,
    HostJurisdictions,
    YourJurisdictions,
  } = given;
  return simulateSetUp(sources, await accountOfReader(sources), {
    runBy: RunBy,
    operatorJurisdictions: parseJurisdictions(OperatorJurisdictions),
    machine:
      Machine === 'rented' ? { name: Host, jurisdictions: parseJurisdictions(HostJurisdictions) } : Machine,
    yourJurisdictions: parseJurisdictions(YourJurisdictions),
  });
}

/** The most jurisdictions in one list. Each adds a government to evaluate. */
const MAX_JURISDICTIONS = 10;

function parseJurisdictions(texts: readonly string[]): readonly Jurisdiction[] {
  if (texts.length > MAX_JURISDICTIONS)
    throw validationError(`A list of jurisdictions can have at most ${MAX_JURISDICTIONS}.`);
  return texts.map((text) => {
    const jurisdiction = parseJurisdiction(text);
    if (jurisdiction === undefined) throw validationError(unknownJurisdiction(text));
    return jurisdiction;
  });
}
