/**
 * Builds the trust policy of an IAM role for people who sign in through SSO. `lockholm init` and the console
 * both use it.
 */
import { providerName } from './issuers.ts';

/** The managed policy that an account's first SSO role gets. */
export const ADMINISTRATOR_POLICY = 'arn:aws:iam::aws:policy/AdministratorAccess';

export interface SignInProvider {
  readonly account: string;
  /** The URL of the issuer. */
  readonly issuer: string;
  readonly clientId: string;
}

/** A condition that is true if the claim in a person's token has one of the values. */
export interface ClaimMatch {
  readonly claim: string;
  readonly values: readonly string[];
}

/** Returns the ARN of the issuer's IAM OIDC provider in the account. */
export const signInProviderArn = ({ account, issuer }: Omit<SignInProvider, 'clientId'>): string =>
  `arn:aws:iam::${account}:oidc-provider/${providerName(issuer)}`;

/**
 * Returns a trust policy, as JSON, that lets a person assume the role if any of the matches is true. The
 * names of claims are not validated here, because IAM does that.
 * @throws Error, with a message for the user, if no match has a value or a value is invalid.
 */
export function signInTrust(provider: SignInProvider, ...matches: readonly ClaimMatch[]): string {
  const name = providerName(provider.issuer);
  const used = matches.filter(({ values }) => values.length > 0);
  if (used.length === 0) throw new Error('Name at least one group or person.');
  // Refuse `$`, which starts a policy variable. IAM would replace the variable by a value from the caller's
  // own token.
  if (used.some(({ values }) => values.join().includes('$')))
    throw new Error('A group’s name cannot have a $.');
  const Statement = used.map(({ claim, values }) => ({
    Effect: 'Allow',
    Principal: { Federated: signInProviderArn(provider) },
    Action: 'sts:AssumeRoleWithWebIdentity',
    Condition: {
      StringEquals: { [`${name}:aud`]: provider.clientId },
      // Unlike ForAllValues, ForAnyValue is false for a token that lacks the claim.
      'ForAnyValue:StringEquals': { [`${name}:${claim}`]: values },
    },
  }));
  return JSON.stringify({ Version: '2012-10-17', Statement });
}
