/** STS operations that are authenticated by their input instead of a signature. */
import type { Authenticated } from '@lockholm/platform/auth/authenticator';
import type { WebIdentityVerifier } from './web-identity.ts';

/** A member of the request's form. `below` has its nested members, by name. */
interface Form {
  readonly value?: string;
  readonly below: ReadonlyMap<string, Form>;
}

/** Returns the function that authenticates each such operation, by operation name. */
export function unsignedOperations(
  verifier: WebIdentityVerifier,
): ReadonlyMap<string, (form: Form) => Promise<Authenticated>> {
  const member = ({ below }: Form, name: string): string => below.get(name)?.value ?? '';
  return new Map([
    [
      'AssumeRoleWithWebIdentity',
      (form) => verifier.authenticate(member(form, 'WebIdentityToken'), member(form, 'RoleArn')),
    ],
  ]);
}
