/** Finds the permissions ("cuts") that the owner can remove to end an actor's access through the API. */

import { ANYBODY, HIDDEN_ACCOUNT, XKS_PROVIDER } from '../../../../custody/names.ts';
import { type AccessPath, isRemoved, type Permit } from '../../collect/access.ts';
import { cutRemediation, isCuttable, type Remediation } from './remediations.ts';
import type { AdviceRequest } from './simulator.ts';

/**
 * The maximum number of permissions to remove ("cuts"). Each costs one search of the graph of IAM principals.
 */
const MAX_CUTS = 16;

/**
 * Returns remediations that remove the actor's access through the API. Each access path is broken by removing
 * the first permission on it that the owner controls, until no path is left.
 */
export async function cutPaths(request: AdviceRequest): Promise<readonly Remediation[]> {
  const cuts: Permit[] = [];
  let { paths } = request.collected;
  while (cuts.length < MAX_CUTS) {
    const next = removablePermits(paths, request).find((permit) => !isRemoved(cuts, permit));
    if (next === undefined) break;
    cuts.push(next);
    paths = (await request.collect(request.found, [...cuts])).paths;
  }
  // Removing a statement renumbers the later ones, so one command must remove all statements from a policy.
  const groups = Map.groupBy(cuts, ({ kind, on }) => (kind === 'session' ? kind : `${kind} ${on}`));
  return [...groups.values()]
    .flatMap(cutRemediation)
    .toSorted((a, b) => Number(endsSessions(a)) - Number(endsSessions(b)));
}

const endsSessions = ({ cuts }: Remediation): boolean => cuts?.[0]?.kind === 'session';

/** Returns the permissions that the owner controls, on the actor's paths from outside the account. */
function removablePermits(
  paths: readonly AccessPath[],
  { found: { account }, actors, level }: AdviceRequest,
): readonly Permit[] {
  const parties = new Set([ANYBODY, 'any account', ...actors.flatMap((actor) => actor.parties)]);
  // In a tenant's view, any path from another account leaves the answer unknown.
  if (level === 'not-known') parties.add(HIDDEN_ACCOUNT);
  return paths
    .filter((path) => parties.has(path.party) && startsOutside(path, account))
    .flatMap(({ steps }) => steps.flatMap(({ permits }) => permits))
    .filter((permit) => isCuttable(permit, account));
}

/** The position of the account ID among the fields of an ARN. */
const ACCOUNT_FIELD = 4;

const startsOutside = ({ origin, steps: [first] }: AccessPath, account: string): boolean =>
  origin === XKS_PROVIDER || first?.from.split(':')[ACCOUNT_FIELD] !== account;
