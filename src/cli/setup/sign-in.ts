/**
 * Sets up single sign-on (SSO) for `lockholm init`: docs/deployment/production-setup.md.
 *
 * It registers the identity provider and creates the first role through the public IAM API, with an access
 * key of the account. The operator API deliberately cannot do this, because an operator could then gain
 * access to any account without the approval of custodians.
 */
import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { providerName } from '@lockholm/base/aws/issuers';
import {
  ADMINISTRATOR_POLICY,
  type SignInProvider,
  signInProviderArn,
  signInTrust,
} from '@lockholm/base/aws/sign-in-trust';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { isLoopback } from '@lockholm/base/net/loopback';
import { asWord, printable } from '@lockholm/base/text/printable';
import { loginLine } from '@lockholm/operator/tls/login-line';
import { normalisePolicy } from '@lockholm/policy/normalise';
import { isIdentifying } from '@lockholm/policy/sso-trust';
import { CONSOLE_ADDRESS } from '@lockholm/settings/console';
import type { Settings } from '@lockholm/settings/settings';
import { type ApiClient, ApiFailure } from '../client/api-client.ts';
import { redirectFor } from '../client/login-redirect.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { print } from '../terminal/output.ts';
import { type AdministratorEntry, parseAdministrators } from './administrators.ts';
import type { Answers } from './questions.ts';

export const FIRST_ROLE = 'administrators';

export interface SignInPlan extends SignInProvider {
  /** The trust policy of the first role, as JSON. */
  readonly trust: string;
  /** Whether `trust` may replace a different trust policy of an existing role. */
  readonly replacesTrust: boolean;
  readonly administrators: readonly Administrator[];
}

/** An entry of `--administrators`. It matches a user whose ID token has `name` in the claim `claim`. */
interface Administrator extends AdministratorEntry {
  readonly claim: string;
}

/** The issuers of Entra ID, in the public and the national clouds. */
const ENTRA_HOSTS = [
  'login.microsoftonline.com',
  'login.microsoftonline.us',
  'login.partner.microsoftonline.cn',
  'sts.windows.net',
];
const isEntra = (issuer: string): boolean => ENTRA_HOSTS.includes(new URL(issuer).hostname);

/**
 * Returns the plan for SSO, or undefined if the settings have none. Throws Failure if `--administrators` or a
 * claim is invalid.
 */
export function planSignIn(settings: Settings, answers: Answers): SignInPlan | undefined {
  const { signIn: issuer, signInClient, signInAccount: account, signInClaim } = settings;
  if (issuer === null) return undefined;
  const provider = { account, issuer, clientId: assertDefined(signInClient ?? undefined, 'client') };
  if (isEntra(issuer) && signInClaim === 'email' && answers['sign-in-claim'] === undefined)
    throw new Failure(
      'Entra ID does not mark email addresses as verified, so no user could sign in. Add --sign-in-claim preferred_username.',
      EXIT_USAGE,
    );
  const claims = { group: answers['groups-claim'] ?? '', user: signInClaim };
  // IAM would refuse the role too, but only after the server has been created.
  if (!isIdentifying(claims.group, signInClaim))
    throw new Failure(
      `A role that trusts the claim ${claims.group} could allow everybody. Give --groups-claim a name that ends in groups or roles.`,
      EXIT_USAGE,
    );
  try {
    const administrators = parseAdministrators(answers.administrators).map((entry) => ({
      ...entry,
      claim: claims[entry.kind],
    }));
    const matches = (['group', 'user'] as const).map((kind) => ({
      claim: claims[kind],
      values: administrators.filter((each) => each.kind === kind).map(({ name }) => name),
    }));
    const trust = signInTrust(provider, ...matches);
    return { ...provider, trust, administrators, replacesTrust: answers['replace-trust'] === 'yes' };
  } catch (error) {
    throw new Failure(`${messageOf(error)} Check --administrators.`, EXIT_USAGE, error);
  }
}

/** Prints how each entry of `--administrators` was interpreted, and how to override that. */
export function showAdministrators({ administrators, issuer }: SignInPlan): void {
  print(`The role ${FIRST_ROLE} trusts:`);
  for (const { kind, name, claim } of administrators)
    print(`  ${kind} ${asWord(name)} (matched against the ID token's claim ${printable(claim)})`);
  print('If an entry of --administrators is of the other kind, write it as group:NAME or user:NAME.');
  if (isEntra(issuer) && administrators.some(({ claim }) => claim === 'groups'))
    print(
      'Entra ID lists groups by object ID, not by name. To use app roles instead, add --groups-claim roles.',
    );
  print('');
}

/**
 * Registers the identity provider and creates the first role. It can be repeated, and replaces a trust policy
 * only if `replacesTrust` is set.
 */
export async function createFirstRole(api: ApiClient, plan: SignInPlan): Promise<void> {
  await registerProvider(api, plan);
  const RoleName = FIRST_ROLE;
  const found = await api.iam('GetRole', { RoleName }).catch(ifMissing);
  const trust = found?.one('Role')?.one('AssumeRolePolicyDocument')?.text;
  if (trust === undefined)
    await api.iam('CreateRole', {
      RoleName,
      AssumeRolePolicyDocument: plan.trust,
      Description: 'The people who administer this account',
    });
  else if (!isSamePolicy(decodeURIComponent(trust), plan.trust)) {
    if (!plan.replacesTrust) throw otherTrust(decodeURIComponent(trust));
    await api.iam('UpdateAssumeRolePolicy', { RoleName, PolicyDocument: plan.trust });
  }
  await api.iam('AttachRolePolicy', { RoleName, PolicyArn: ADMINISTRATOR_POLICY });
}

const otherTrust = (present: string): Failure =>
  new Failure(
    `The role ${FIRST_ROLE} exists with another trust policy, which an administrator may have chosen:\n` +
      `  ${printable(JSON.stringify(JSON.parse(present)))}\n` +
      'To replace it with one that trusts exactly the names in --administrators, add --replace-trust yes.',
  );

/** Compares two policies in their normal form, because IAM does not return a trust policy as it was sent. */
const isSamePolicy = (one: string, other: string): boolean =>
  isDeepStrictEqual(normalisePolicy(JSON.parse(one)), normalisePolicy(JSON.parse(other)));

/**
 * Registers the identity provider unless it exists. Its ARN contains the account ID, so another account's
 * access key is detected here, before a role is created.
 */
async function registerProvider(api: ApiClient, plan: SignInPlan): Promise<void> {
  const OpenIDConnectProviderArn = signInProviderArn(plan);
  if (await api.iam('GetOpenIDConnectProvider', { OpenIDConnectProviderArn }).catch(ifMissing)) {
    await api.iam('AddClientIDToOpenIDConnectProvider', {
      OpenIDConnectProviderArn,
      ClientID: plan.clientId,
    });
    return;
  }
  const made = await api.iam('CreateOpenIDConnectProvider', {
    // IAM requires https:// here, even for an issuer on loopback that has no TLS.
    Url: `https://${providerName(plan.issuer)}`,
    'ClientIDList.member.1': plan.clientId,
  });
  const arn = made?.one('OpenIDConnectProviderArn')?.text ?? '';
  if (arn === OpenIDConnectProviderArn) return;
  await api.iam('DeleteOpenIDConnectProvider', { OpenIDConnectProviderArn: arn });
  throw new Failure(`The credentials are not of account ${plan.account}. Check --profile and --account.`);
}

function ifMissing(error: unknown): undefined {
  if (error instanceof ApiFailure && error.code === 'NoSuchEntity') return undefined;
  throw error;
}

/**
 * Returns the settings that open the console to remote users, for a server that has the address `url` and
 * listens on `listen`. The result is empty for a server on loopback or behind a reverse proxy.
 */
export function consoleSettings(url: URL, listen: string, hasProxy: boolean): Answers {
  if (hasProxy || isLoopback(url.hostname.replace(/^\[|\]$/g, ''))) return {};
  const { port } = CONSOLE_ADDRESS;
  return {
    'console-listen': `${listen.slice(0, listen.lastIndexOf(':'))}:${port}`,
    'console-url': `https://${url.hostname}:${port}`,
  };
}

/** Returns the URL at which users reach the server. */
export const publicUrlOf = ({ publicUrl, listen }: Settings): URL =>
  new URL(publicUrl ?? `https://${hostname()}:${listen.port}`);

/**
 * Prints the redirect URI for the identity provider, and the login command for users. The server must have
 * started once.
 */
export function showLoginLine(settings: Settings): void {
  const url = publicUrlOf(settings);
  print(`\nThe client at your provider must allow this redirect:\n  ${redirectFor(url.origin)}`);
  print(`\nSend this line to your colleagues. It holds no secret:\n  ${loginLine(settings, url)}`);
}
