/**
 * Gets temporary credentials for commands that call a Lockholm server. Roles are assumed at that server's
 * STS. AWS's SDK is loaded only for credential sources at AWS itself, such as IAM Identity Center.
 */
import type { AwsCredentials } from '../../base/aws/credentials.ts';
import { ProfileError } from '../../base/aws/profiles/errors.ts';
import type { ResolvedProfile } from '../../base/aws/profiles/resolve.ts';
import { openSession, renewing, type Session } from '../../base/aws/profiles/session.ts';
import type { CredentialSource, SdkSource } from '../../base/aws/profiles/source.ts';
import { messageOf } from '../../base/errors.ts';
import { Failure } from '../terminal/failure.ts';
import { askMfaCode } from '../terminal/mfa-prompt.ts';
import { assumeRole, assumeRoleWithWebIdentity, type StsServer } from './sts-client.ts';

/** Returns a function that gives the current credentials of `source`. It rejects with a Failure. */
export function renewingCredentials(
  profile: ResolvedProfile,
  source: CredentialSource,
  server: StsServer,
): () => Promise<AwsCredentials> {
  const current = renewing(() =>
    openSession(source, {
      sessionName: 'lockholm',
      env: profile.env,
      askCode: askMfaCode,
      assumeRole: (input, caller) => assumeRole(server, { ...input }, caller),
      assumeRoleWithWebIdentity: (input) => assumeRoleWithWebIdentity(server, { ...input }),
      openWithSdk: (first) => openAtAws(profile, first),
    }),
  );
  return () =>
    current().then(
      ({ credentials }) => credentials,
      (error: unknown) => Promise.reject(error instanceof ProfileError ? new Failure(error.message) : error),
    );
}

/**
 * Gets a session from AWS. The profile's endpoint is ignored, because it names the Lockholm server, which
 * must not receive a token of IAM Identity Center.
 */
async function openAtAws(profile: ResolvedProfile, source: SdkSource): Promise<Session> {
  const { readSdkSettings } = await import('../../base/aws/sdk/settings.ts');
  const { openSdkSession } = await import('../../base/aws/sdk/credential-sources.ts');
  const { clientSettings } = await readSdkSettings({ ...profile, endpointOf: () => undefined });
  return openSdkSession(source, profile, clientSettings).catch((error: unknown) => {
    throw new Failure(`The profile ${source.profile} gave no credentials: ${messageOf(error)}`);
  });
}
