/**
 * The credential sources that only the AWS SDK implements: IAM Identity Center, `aws login`, and the role of
 * a container or an instance. Load this file on demand, because most profiles need none of them.
 */
import { text } from 'node:stream/consumers';
import { fromHttp } from '@aws-sdk/credential-provider-http';
import { fromLoginCredentials } from '@aws-sdk/credential-provider-login';
import { fromSSO } from '@aws-sdk/credential-provider-sso';
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
import { readTextFile } from '@lockholm/base/files/text-file';
import { isObject } from '@lockholm/base/text/json';
import { parseJson } from '@lockholm/base/text/parse-json';
import { CredentialsProviderError } from '@smithy/core/config';
import { HttpRequest } from '@smithy/core/protocols';
import { fromInstanceMetadata } from '@smithy/credential-provider-imds';
import type { ResolvedProfile } from '../resolve.ts';
import type { Session } from '../session.ts';
import type { SdkSource } from '../source.ts';
import type { SdkHandler } from './handler.ts';
import type { SdkSettings } from './settings.ts';

/** Credentials in the form that the SDK uses. */
export type SdkCredentials = AwsCredentials & { readonly expiration?: Date };

/** Opens a session from one of these sources. Rejects with the SDK's error if it gives no credentials. */
export async function openSdkSession(
  source: SdkSource,
  profile: ResolvedProfile,
  clientSettings: SdkSettings['clientSettings'],
): Promise<Session> {
  return toSession(await loadWithSdk(source, profile, clientSettings));
}

async function loadWithSdk(
  { kind, profile }: SdkSource,
  { profiles }: ResolvedProfile,
  clientSettings: SdkSettings['clientSettings'],
): Promise<SdkCredentials> {
  const [configFilepath, filepath] = profiles.files;
  const location = { profile, configFilepath, filepath };
  switch (kind) {
    case 'sso':
      return fromSSO({ ...location, clientConfig: clientSettings('SSO') })();
    case 'login':
      return fromLoginCredentials({ ...location, clientConfig: clientSettings('Signin') })();
    case 'container': {
      // An endpoint without TLS is local. Call it directly, because a proxy would see the credentials.
      const remote = remoteContainer();
      return remote ? fromRemoteContainer(remote, clientSettings('STS').requestHandler) : fromHttp()();
    }
    case 'instance':
      if (process.env.AWS_EC2_METADATA_DISABLED?.toLowerCase() === 'true')
        throw new CredentialsProviderError('AWS_EC2_METADATA_DISABLED is set.');
      return fromInstanceMetadata()();
  }
}

export const toSession = ({
  accessKeyId,
  secretAccessKey,
  sessionToken,
  expiration,
}: SdkCredentials): Session => ({
  credentials: { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
  ...(expiration && { expires: expiration.getTime() }),
});

/** Returns the endpoint of the container's credentials, if it uses TLS. */
function remoteContainer(): URL | undefined {
  const { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: path, AWS_CONTAINER_CREDENTIALS_FULL_URI: url } =
    process.env;
  return !path && url?.startsWith('https:') ? new URL(url) : undefined;
}

/**
 * Fetches container credentials over HTTPS. The SDK's own provider supports neither proxies nor custom CAs.
 */
async function fromRemoteContainer(url: URL, handler: SdkHandler): Promise<SdkCredentials> {
  const { AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file, AWS_CONTAINER_AUTHORIZATION_TOKEN: given } =
    process.env;
  const token = file ? (await readTextFile(file)).trim() : given;
  const { response } = await handler.handle(
    new HttpRequest({
      protocol: url.protocol,
      hostname: url.hostname,
      port: Number(url.port || 443),
      path: url.pathname + url.search,
      headers: token ? { authorization: token } : {},
    }),
  );
  const answer = parseJson(await text(response.body));
  const { AccessKeyId, SecretAccessKey, Token, Expiration } = isObject(answer) ? answer : {};
  if (typeof AccessKeyId !== 'string' || typeof SecretAccessKey !== 'string')
    throw new CredentialsProviderError(
      `${url.host} answered with status ${response.statusCode}, and no key.`,
    );
  return {
    accessKeyId: AccessKeyId,
    secretAccessKey: SecretAccessKey,
    ...(typeof Token === 'string' && { sessionToken: Token }),
    ...(typeof Expiration === 'string' && { expiration: new Date(Expiration) }),
  };
}
