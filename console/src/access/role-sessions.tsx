/**
 * Finds and revokes the role sessions of a user who is being deleted. Such a session has the role's
 * permissions, and outlives the user. The server stores no sessions, so they are found in the audit log.
 */
import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { iam } from '../api/iam.ts';
import { lockholm } from '../api/lockholm.ts';
import { loadAll } from '../api/queries.ts';
import { serverTime } from '../api/server.ts';
import { useIdentity } from '../api/session.ts';
import { Loading } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';

/** The longest session of a role (IAM API reference, "CreateRole"). */
const MAX_SESSION_MS = 12 * 3_600_000;
const GUIDE = 'docs/identity/iam.md#revoke-a-leaked-access-key-and-its-sessions';

/** The members of AssumeRole's audit event that link the new session to its caller. */
interface AssumeRoleRecord {
  readonly userIdentity: { readonly principalId?: string; readonly accessKeyId?: string };
  readonly responseElements: {
    readonly credentials: { readonly accessKeyId: string; readonly expiration: string };
    readonly assumedRoleUser: { readonly arn: string };
  } | null;
}

/**
 * Returns the roles in which the user has an unexpired session, directly or through another role. A role is
 * given by its name, or as `ACCOUNT/NAME` if it belongs to another account.
 */
async function findAssumedRoles(UserName: string, account: string): Promise<readonly string[]> {
  const [{ User }, now] = await Promise.all([iam.call('GetUser', { UserName }), serverTime()]);
  const search = { Filter: { Name: 'AssumeRole', Failed: false }, StartTime: now - MAX_SESSION_MS };
  const events = await loadAll(async (NextToken) => {
    const page = await lockholm.call('ListEvents', {
      ...search,
      OldestFirst: true,
      MaxResults: 1000,
      NextToken,
    });
    return { items: page.Events, next: page.NextToken };
  });
  const sessionKeys = new Set<string | undefined>();
  const roles = new Set<string>();
  for (const event of events) {
    const { userIdentity: caller, responseElements: session }: AssumeRoleRecord = JSON.parse(event.Record);
    // The user's ID, unlike the name, survives a rename.
    if (!session || (caller.principalId !== User.UserId && !sessionKeys.has(caller.accessKeyId))) continue;
    sessionKeys.add(session.credentials.accessKeyId);
    const [, owner, name = ''] = /::(\d+):assumed-role\/([^/]+)/.exec(session.assumedRoleUser.arn) ?? [];
    if (Date.parse(session.credentials.expiration) > now)
      roles.add(owner === account ? name : `${owner}/${name}`);
  }
  return [...roles].toSorted();
}

/** Returns the policy that denies everything to the sessions that a role has issued until `time`. */
const revocation = (RoleName: string, time: string) => ({
  RoleName,
  PolicyName: 'AWSRevokeOlderSessions',
  PolicyDocument: JSON.stringify({
    Version: '2012-10-17',
    Statement: {
      Effect: 'Deny',
      Action: '*',
      Resource: '*',
      Condition: { DateLessThanEquals: { 'aws:TokenIssueTime': time } },
    },
  }),
});

const revokeCommand = (role: string): string =>
  iam
    .command('PutRolePolicy', revocation(role, '<now>'))
    .replace('<now>', () => `'"$(date -u +%Y-%m-%dT%H:%M:%SZ)"'`);

async function revoke(role: string): Promise<void> {
  await iam.call('PutRolePolicy', revocation(role, new Date(await serverTime()).toISOString()));
}

const describeRemaining = (roles: readonly string[]): string =>
  roles.length === 0
    ? ''
    : `Sessions of these roles may still work: ${roles.join(', ')}. To revoke them, see ${GUIDE}.`;

/** Offers to revoke the role sessions of a user. Without a `UserName`, it offers nothing. */
export function useRoleSessions(UserName: string | undefined) {
  const { account, arn } = useIdentity();
  const query = useQuery({
    queryKey: ['role sessions', UserName],
    queryFn: async () => (UserName === undefined ? [] : findAssumedRoles(UserName, account)),
    gcTime: 0,
  });
  const [ticked, setTicked] = useState<readonly string[]>([]);
  const roles = query.data ?? [];
  const isOwn = (role: string): boolean => arn.includes(`:assumed-role/${role}/`);
  // Revoking the caller's own role ends the caller's session, so that role comes last.
  const chosen = roles
    .filter((role) => ticked.includes(role))
    .toSorted((a, b) => Number(isOwn(a)) - Number(isOwn(b)));

  /** Rejects if the user has assumed a role that the dialog does not list. */
  async function requireListed(): Promise<void> {
    if (UserName === undefined || !query.isSuccess) return;
    if ((await findAssumedRoles(UserName, account)).some((role) => !roles.includes(role)))
      throw new Error('The user has just assumed another role, so nothing was done. Check the roles above.');
  }

  /** Revokes the chosen roles' sessions. Returns a warning about those that remain, or an empty text. */
  async function revokeChosen(): Promise<string> {
    const left = roles.filter((role) => !chosen.includes(role));
    for (const role of chosen)
      await revoke(role).catch(({ message }: Error) => left.push(`${role} (${message})`));
    return describeRemaining(left);
  }

  const offer = (
    <>
      {UserName !== undefined && query.isPending && <Loading />}
      {query.error && (
        <Alert type="warning" header="The user’s role sessions could not be listed">
          <Prose>{`Any such sessions keep working after the deletion. To revoke them, see ${GUIDE}. ${query.error.message}`}</Prose>
        </Alert>
      )}
      {roles.length > 0 && (
        <Alert type="warning" header="The user has role sessions">
          <p>
            They keep working after the deletion, until they expire. Revoking a role’s sessions also ends
            those of other users and programs, which must then assume the role again.
          </p>
          {roles.map((role) => (
            <Checkbox
              key={role}
              checked={chosen.includes(role)}
              disabled={role.includes('/')}
              description={
                role.includes('/')
                  ? 'Only the role’s own account can do this.'
                  : isOwn(role) && 'This also ends your own session.'
              }
              onChange={({ detail }) =>
                setTicked(detail.checked ? [...chosen, role] : chosen.filter((each) => each !== role))
              }
            >
              Revoke all sessions of the role {role}
            </Checkbox>
          ))}
        </Alert>
      )}
    </>
  );
  return {
    offer,
    isLoading: query.isFetching,
    commands: chosen.map(revokeCommand),
    notRevoked: describeRemaining(chosen),
    requireListed,
    revokeChosen,
  };
}
