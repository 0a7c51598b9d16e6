/** Finds the permissions ("cuts") that the owner can remove to end an actor's access through the API. */

import { providerName } from '@lockholm/base/aws/issuers';
import { isUnnamed, statementName } from '@lockholm/base/aws/statement-name';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import { ANYBODY, HIDDEN_ACCOUNT, issuerParty, XKS_PROVIDER } from '@lockholm/custody-rules/names';
import { joinWords } from '@lockholm/custody-rules/party-names';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import {
  type AccessPath,
  isRemoved,
  type Permit,
  type RemovedPermits,
  UNKNOWN_ACCESS_KEY,
} from '../../collect/access.ts';
import { lostWith, removePolicies } from './identity-policies.ts';
import { revokeSessions } from './off-server-secrets.ts';
import { deactivateAccessKeys, leaveToOperator, type Remediation } from './remediations.ts';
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
  const signInCuts: Permit[] = [];
  let { paths } = request.collected;
  for (let search = 0; search < MAX_CUTS; search++) {
    const next = removablePermits(paths, request).find((permit) => !isRemoved(cuts, permit));
    if (next === undefined) break;
    cuts.push(next);
    if (next.kind === 'identity policy') cuts.push(...lostWith(cuts, next, request.attachments));
    if (isRemoved(signInPermits(paths, request), next)) signInCuts.push(next);
    paths = (await request.collect(request.found, [...cuts])).paths;
  }
  // Removing a statement renumbers the later ones, so one command must remove all statements from a policy.
  const groups = Map.groupBy(
    cuts.filter((cut) => !signInCuts.includes(cut)),
    ({ kind, on }) => (kind === 'session' ? kind : `${kind} ${on}`),
  );
  const removals = await Array.fromAsync(groups.values(), async (same) =>
    same[0] ? { ...(await removal(same[0], same, request)), cuts: same } : [],
  );
  // Replacing the identity provider edits trust policies, so it follows the commands that name positions.
  return [...removals.flat(), ...replaceIdentityProvider(signInCuts, request)].toSorted(
    (a, b) => Number(endsSessions(a)) - Number(endsSessions(b)),
  );
}

/** Returns the trust policy statements through which people sign in with the server's own SSO. */
function signInPermits(paths: readonly AccessPath[], { machine }: AdviceRequest): RemovedPermits {
  const issuer = machine.signIn?.signIn;
  return paths
    .flatMap(({ steps: [first] }) =>
      issuer && first?.from === issuerParty(providerName(issuer)) ? first.permits : [],
    )
    .filter(({ kind }) => kind === 'trust policy');
}

/**
 * Returns the remediation for an identity provider that people sign in through. Removing the statements that
 * trust it would lock those people out, so the steps print no command for that.
 */
function replaceIdentityProvider(cuts: RemovedPermits, { audience }: AdviceRequest): readonly Remediation[] {
  if (cuts.length === 0) return [];
  const remediation = {
    what: 'run your own identity provider',
    impact: [
      'Only the people whom the new identity provider knows can then sign in. If you only removed the present one, they would be locked out, so the alternative is to accept its access.',
    ],
    steps: [
      'Set up an identity provider on your own premises, with all your users and groups: docs/identity/single-sign-on.md.',
      'Connect the recovery folder, and check that its root access key is still active, because no one can sign in during the change. If it is not, create another with lockholm account create-access-key, and give its profile to lockholm init with --profile.',
      'Run on the server: lockholm admin set sign-in=ISSUER_URL sign-in-client=CLIENT_ID',
      'Run on the server, with --folder if you set it up with that option: lockholm init --sign-in ISSUER_URL --sign-in-client CLIENT_ID --sign-in-operator us --administrators ADMINISTRATORS --replace-trust yes',
      'Check that an administrator can sign in. Only then replace the old identity provider in the trust policy of every other role that names it, and take the recovery folder out again.',
    ],
    cuts,
  };
  return [audience.needsOperator ? leaveToOperator(remediation) : remediation];
}

/** Returns the remediation that removes permissions of one kind from one resource. */
async function removal(
  { kind, on }: Permit,
  cuts: RemovedPermits,
  request: AdviceRequest,
): Promise<Remediation> {
  const { attachments, found } = request;
  const ids = cuts.map(({ id }) => id);
  const region = on.split(':')[3] ?? '';
  if (kind === 'session') return revokeSessions;
  if (kind === 'access key') return replaceAccessKeys(on, ids);
  if (kind === 'identity policy') return removePolicies(on, cuts, attachments);
  if (kind === 'sharing') {
    const change = sh`--snapshot-id ${on.slice(on.indexOf('/') + 1)} --attribute createVolumePermission --operation-type remove --user-ids ${ids}`;
    return {
      what: 'stop sharing the snapshot',
      impact: [`Account ${ids.join(', ')} can then no longer create volumes from the snapshot, or copy it.`],
      steps: [`${sh`aws ec2 modify-snapshot-attribute --region ${region}`} ${change}`],
    };
  }
  if (kind === 'grant')
    return {
      what: 'revoke the grant',
      impact: ['The grantee loses the use of the key, even for data of its own under that key.'],
      steps: ids.map((id) => sh`aws kms revoke-grant --region ${region} --key-id ${on} --grant-id ${id}`),
    };
  const statements = joinWords(cuts.map(statementName));
  const quotes = await quoteUnnamed(cuts, request);
  // Without the statement, the owner would be locked out. With it, identity policies can still give access.
  if (found.caller?.holder && cuts.some(({ isShared }) => isShared))
    return {
      what: `take this principal out of ${statements} of the ${kind}${quotes}`,
      impact: [],
      steps: [`Edit the policy of ${on}. Keep your own account in the statement.`],
      guide: 'docs/kms/key-policies-and-grants.md#change-a-key-policy',
    };
  const names = ids.some((id) => id.startsWith('-')) ? ['--', ...ids] : ids;
  return {
    what: `remove ${statements} from the ${kind}${quotes}`,
    impact: [
      `Everyone whom ${statements} ${cuts.length > 1 ? 'allow' : 'allows'} loses that access to ${on}, which may include you and your applications. First append a statement for those who need it.`,
    ],
    steps: [sh`lockholm policy remove-statement ${on} ${names}`],
  };
}

/** A longer statement is cut off, so that the answer still fits on a screen. */
const MAX_QUOTE = 400;

/** Returns a colon and the text of the statements that have no Sid, or '' if all have one. */
async function quoteUnnamed(cuts: RemovedPermits, { showPolicy }: AdviceRequest): Promise<string> {
  const unnamed = cuts.filter(isUnnamed);
  const stored = unnamed[0]?.document;
  if (stored === undefined) return '';
  const shown = (await showPolicy(stored).catch(ignoreDamage)) ?? stored;
  const statements: readonly unknown[] = [JSON.parse(shown).Statement].flat();
  const quotes = unnamed
    .map(({ id }) => JSON.stringify(statements[Number(id)]))
    .map((text) => (text.length > MAX_QUOTE ? `${text.slice(0, MAX_QUOTE)}…` : text));
  return `: ${joinWords(quotes)}`;
}

/**
 * Returns the remediation for access keys of the user `arn` that were created with credentials which the
 * actor could obtain. A replacement that is created in the same way would give the same answer.
 */
function replaceAccessKeys(arn: string, ids: readonly string[]): Remediation {
  const deactivation = deactivateAccessKeys(ids);
  if (!arn.includes(':user/')) return deactivation;
  const user = arn.slice(arn.lastIndexOf('/') + 1);
  const replacement = `If an application of yours uses an access key of user/${user}, first give it a new one. Create that as the root user, because any other session may be one that they could have started: ${sh`aws iam create-access-key --user-name ${user}`} --profile ROOT_PROFILE`;
  return { ...deactivation, steps: [replacement, ...deactivation.steps] };
}

/**
 * Whether the account's owner can remove the permission. The ARNs of buckets and snapshots name no account,
 * so their owner is not checked.
 */
const isCuttable = ({ kind, on, id }: Permit, account: string): boolean =>
  id !== UNKNOWN_ACCESS_KEY &&
  (kind === 'bucket policy' || kind === 'sharing' || on.split(':')[ACCOUNT_FIELD] === account);

const endsSessions = ({ cuts }: Remediation): boolean => cuts?.[0]?.kind === 'session';

/** Returns the permissions that the owner controls, on the actor's paths. */
function removablePermits(
  paths: readonly AccessPath[],
  { found: { account, caller }, actors, level }: AdviceRequest,
): readonly Permit[] {
  const parties = new Set([ANYBODY, 'any account', ...actors.flatMap((actor) => actor.parties)]);
  // In a tenant's view, any path from another account leaves the answer unknown.
  if (level === 'not-known') parties.add(HIDDEN_ACCOUNT);
  return paths
    .filter((path) => parties.has(path.party))
    .flatMap((path) => {
      if (startsOutside(path, account))
        return path.steps.flatMap(({ permits }) => permits).filter((permit) => !isOfIdentity(permit));
      return caller?.holder && path.origin === caller.origin ? ownPermits(path) : [];
    })
    .filter((permit) => isCuttable(permit, account));
}

const isOfIdentity = ({ kind }: Permit): boolean => kind === 'identity policy';

/**
 * Returns the permissions to take from one of the account's own users or roles. If its first step needs an
 * identity policy, the resource's policy only delegates to the account, and removing that statement would
 * lock out everyone.
 */
function ownPermits({ steps: [first] }: AccessPath): readonly Permit[] {
  if (first === undefined || first.unexamined) return [];
  return first.permits.some(isOfIdentity) ? first.permits.filter(isOfIdentity) : first.permits;
}

/** The position of the account ID among the fields of an ARN. */
const ACCOUNT_FIELD = 4;

const startsOutside = ({ origin, steps: [first] }: AccessPath, account: string): boolean =>
  origin === XKS_PROVIDER || first?.from.split(':')[ACCOUNT_FIELD] !== account;
