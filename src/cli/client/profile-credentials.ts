/**
 * Gets temporary credentials for commands that call a Lockholm server. Roles are assumed at that server's
 * STS. AWS's SDK is loaded only for credential sources at AWS itself, such as IAM Identity Center.
 */

import { ProfileError } from '@lockholm/aws-profiles/errors';
import type { ResolvedProfile } from '@lockholm/aws-profiles/resolve';
import { openSession, renewing, type Session } from '@lockholm/aws-profiles/session';
import type { CredentialSource, SdkSource } from '@lockholm/aws-profiles/source';
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
import { messageOf } from '@lockholm/base/errors';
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
  const { readSdkSettings } = await import('@lockholm/aws-profiles/sdk/settings');
  const { openSdkSession } = await import('@lockholm/aws-profiles/sdk/credential-sources');
  const { clientSettings } = await readSdkSettings({ ...profile, endpointOf: () => undefined });
  return openSdkSession(source, profile, clientSettings).catch((error: unknown) => {
    throw new Failure(`The profile ${source.profile} gave no credentials: ${messageOf(error)}`);
  });
}
