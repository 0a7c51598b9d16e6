/**
 * The steps of single sign-on in `lockholm login URL`: find and confirm the identity provider, get OpenID
 * Connect tokens, and write a profile for each role. Nothing is saved unless the user can assume a role.
 */

import { awsFiles } from '@lockholm/aws-profiles/files';
import { noRoleMessage } from '@lockholm/base/aws/no-role-message';
import { hasNameConstraints } from '@lockholm/base/crypto/certificates';
import { messageOf } from '@lockholm/base/errors';
import { certificatesIn } from '@lockholm/base/files/trust/validity';
import { caFileOf, warnOfOverrides } from '../../client/join-profiles.ts';
import { REDIRECT_PORT } from '../../client/login-redirect.ts';
import { OLD_CLIENTS, SINGLE_PROGRAMS_ONLY } from '../../client/old-clients.ts';
import { commandWithVariable, exportCommand } from '../../client/variable-commands.ts';
import { confirm } from '../../terminal/confirm.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printFacts, printNotice } from '../../terminal/output.ts';
import { signInWithBrowser } from './browser.ts';
import { signInWithCode } from './device.ts';
import { type Discovered, discover, fingerprintOf, hasSameKeys, listRoles } from './discover.ts';
import { hostLabel, saveProfiles } from './profiles.ts';
import { connect, revoke } from './provider.ts';
import { openSession } from './renew.ts';
import {
  type Choices,
  LOGIN_VERSION,
  type Login,
  listLogins,
  readLogin,
  type Server,
  saveLogin,
  withLock,
} from './state.ts';

export interface SignInRequest {
  readonly origin: string;
  /** The SHA-256 of the server's CA, in lower-case hexadecimal. */
  readonly fingerprint: string | undefined;
  readonly choices: Choices;
  /** Whether the user has agreed in advance to the provider of a first login. */
  readonly yes: boolean | undefined;
}

/** Signs in, and saves the login and its profiles. Rejects with a Failure that has advice. */
export async function signIn({ origin, fingerprint, choices, yes }: SignInRequest): Promise<void> {
  const earlier = await readLogin(origin);
  const found = await discover(origin, fingerprint, earlier?.server.ca);
  await confirmProvider(found, earlier, yes);
  const { server, provider } = found;
  const connection = await connect(provider);
  if (earlier !== undefined) await revokeEarlier(origin);
  const tokens = await (choices.device
    ? signInWithCode(connection)
    : signInWithBrowser(connection, origin, choices.port ?? REDIRECT_PORT));

  const { account = found.account } = choices;
  const { person, roles } = await listRoles(server, account, tokens.idToken);
  const [first] = roles;
  if (first === undefined)
    throw new Failure(noRoleMessage(account, person.name, claimsOf(tokens.idToken)).join('\n'));
  const keyOf = ({ name }: typeof first) => `${account}/${name}`;
  const sessions = { [keyOf(first)]: await openSession(server, first.arn, tokens) };

  const prefix = choices.profile ?? hostLabel(origin) + (account === found.account ? '' : `-${account}`);
  const profiles = await saveProfiles({ server, account, roles: roles.map(({ name }) => name), prefix });
  await withLock(origin, async () => {
    const known = Object.entries((await readLogin(origin))?.roles ?? {});
    const all = [
      ...known.filter(([key]) => !key.startsWith(`${account}/`)),
      ...roles.map((role) => [keyOf(role), role.arn] as const),
    ];
    const login = { server, provider, choices, signedIn: Date.now(), roles: Object.fromEntries(all) };
    await saveLogin({ version: LOGIN_VERSION, ...login, tokens, sessions });
  });

  print(`You are signed in to ${origin} as ${person.name}, in account ${account}.`);
  showProfiles(server, profiles);
  if (tokens.refreshToken === undefined)
    printNotice(
      `This login ends within an hour, until the administrator of ${provider.issuer} allows refresh tokens.`,
    );
}

/** Returns the payload of an ID token that has already been validated. */
const claimsOf = (idToken: string): Record<string, unknown> =>
  JSON.parse(Buffer.from(idToken.split('.')[1] ?? '', 'base64url').toString());

/**
 * Revokes the refresh token that the new login replaces. This must precede the new login, because providers
 * also revoke the other tokens of the same browser session. If the new login fails, the earlier login still
 * works for up to an hour.
 */
const revokeEarlier = (origin: string): Promise<void> =>
  withLock(origin, async () => {
    const login = await readLogin(origin);
    if (login?.tokens?.refreshToken === undefined) return;
    const { refreshToken, ...tokens } = login.tokens;
    const isRevoked = await revoke(login.provider, refreshToken).catch((error: unknown) =>
      printNotice(`The token of your last login could not be revoked. ${messageOf(error)}`),
    );
    if (isRevoked) await saveLogin({ ...login, tokens });
  });

/**
 * Asks the user to confirm the identity provider and OAuth client, unless they are the same as at the last
 * login.
 *
 * A hostile server could name another server's client, and so get a token that is valid at that other server.
 * The redirect URI normally prevents this, but not with `--device`, or at a provider that accepts any
 * redirect. So `--yes` does not accept a client that has changed, or that is already used for another server.
 */
async function confirmProvider(found: Discovered, earlier: Login | undefined, yes: boolean | undefined) {
  if (earlier !== undefined && isSame(found, earlier)) return;
  const others = (await listLogins()).filter(
    (each) => each.server.origin !== found.server.origin && hasSameClient(found, each),
  );
  const doubts = [
    ...(earlier ? describeChange(found, earlier) : []),
    ...others.map(
      ({ server }) => `You use this client for ${server.origin}. This server could act there as you.`,
    ),
  ];
  const warning = 'Continue only if this client was made for this server, which gets a token that names you.';
  const lines =
    earlier && isSameButForLog(found, earlier) && others.length === 0
      ? doubts
      : [...describe(found), ...doubts, warning];
  if (doubts.length === 0) return confirm(lines, 'Sign in?', yes);
  const instead = 'Nothing was changed. Ask the operator, and then confirm this in a terminal.';
  return confirm(lines, 'Sign in?', false, instead);
}

type Parties = Pick<Login, 'server' | 'provider'>;

const hasSameClient = ({ provider: a }: Parties, { provider: b }: Parties): boolean =>
  a.issuer === b.issuer && a.clientId === b.clientId;

/**
 * Whether the server and provider are unchanged. A new server has no key for its audit log yet, so the first
 * key that appears does not count as a change.
 */
const isSame = (now: Parties, earlier: Parties): boolean =>
  (earlier.server.logKey === undefined || now.server.logKey === earlier.server.logKey) &&
  isSameButForLog(now, earlier);

const isSameButForLog = (now: Parties, earlier: Parties): boolean =>
  hasSameClient(now, earlier) &&
  hasSameKeys(now.provider.ca, earlier.provider.ca) &&
  hasSameKeys(now.server.ca, earlier.server.ca);

function describeChange(now: Parties, earlier: Parties): readonly string[] {
  if (isSameButForLog(now, earlier))
    return [
      `The key of the audit log of ${now.server.origin} has changed since your last login. Nothing else has.`,
      `  Before  ${earlier.server.logKey}`,
      `  Now     ${now.server.logKey ?? 'none'}`,
      'A server gets a new key when it is restored from a backup. Continue if its operator has announced that.',
    ];
  const present = describe(now);
  const gone = describe(earlier).filter((line) => !present.includes(line));
  return [
    'This has changed since your last login, when it was:',
    ...(gone.length > 0 ? gone : describe(earlier)),
  ];
}

function describe({ server, provider }: Parties): readonly string[] {
  const trust = (ca = '') =>
    certificatesIn(ca).map((each) => `            with the CA ${fingerprintOf(each)}`);
  const isUnpinned = server.ca === undefined && server.origin.startsWith('https:');
  return [
    `  Server    ${server.origin}`,
    ...(isUnpinned ? ['            with any CA that this machine trusts'] : trust(server.ca)),
    ...(server.logKey === undefined ? [] : [`            with the log key ${server.logKey}`]),
    `  Provider  ${provider.issuer}`,
    ...trust(provider.ca),
    `  Client    ${provider.clientId}`,
  ];
}

function showProfiles({ ca }: Server, profiles: readonly string[]): void {
  const caFile = ca && caFileOf(awsFiles(process.env)[0], ca);
  const forNode = caFile && commandWithVariable('NODE_EXTRA_CA_CERTS', caFile, 'node YOUR_PROGRAM');
  printFacts([
    [profiles.length === 1 ? 'Profile' : 'Profiles', ...profiles],
    ['Next', exportCommand('AWS_PROFILE', profiles[0] ?? '')],
    // The AWS SDK for JavaScript ignores the profile's ca_bundle, so it needs a variable.
    ['For Node.js', ...(forNode ? [forNode, ...(hasNameConstraints(ca) ? [] : [SINGLE_PROGRAMS_ONLY])] : [])],
  ]);
  print(OLD_CLIENTS);
  warnOfOverrides([...(ca ? ['AWS_CA_BUNDLE'] : []), 'AWS_ACCESS_KEY_ID', 'AWS_DEFAULT_PROFILE']);
}
