/**
 * Obtains credentials from the source that an AWS profile names (source.ts), and renews them before they
 * expire.
 */
import { exec } from 'node:child_process';
import { promisify } from 'node:util';
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
import { readTextFile } from '@lockholm/base/files/text-file';
import { parseAs } from '@lockholm/base/text/schema';
import Type from 'typebox';
import { ProfileError } from './errors.ts';
import type { Environment } from './files.ts';
import type { CredentialSource, Role, SdkSource } from './source.ts';

export interface Session {
  readonly credentials: AwsCredentials;
  /** When the credentials expire, in milliseconds since the epoch. Absent if they do not. */
  readonly expires?: number;
}

type NamedRole = Role & { readonly RoleSessionName: string };

/** The calls that a source needs. They go to Lockholm's STS for some commands, and to AWS's for others. */
export interface SessionProviders {
  /** The default of `role_session_name`. */
  readonly sessionName: string;
  /** The environment of a `credential_process`, which may itself be an AWS client. */
  readonly env: Environment;
  /** Returns the current code of the MFA device with this ARN or serial number. */
  askCode(device: string): Promise<string>;
  assumeRole(
    input: NamedRole & { readonly TokenCode: string | undefined },
    caller: AwsCredentials,
  ): Promise<Session>;
  assumeRoleWithWebIdentity(input: NamedRole & { readonly WebIdentityToken: string }): Promise<Session>;
  openWithSdk(source: SdkSource): Promise<Session>;
}

export const RENEW_BEFORE_MS = 300_000;

/**
 * Returns a function that gives the current session, and calls `open` if there is none or it is about to
 * expire. Concurrent calls share one renewal, and a failed renewal is repeated by the next call.
 */
export function renewing(open: () => Promise<Session>): () => Promise<Session> {
  let session: Session | undefined;
  let renewal: Promise<Session> | undefined;
  return async () => {
    if (session === undefined || (session.expires ?? Infinity) - Date.now() < RENEW_BEFORE_MS) {
      renewal ??= open().finally(() => {
        renewal = undefined;
      });
      session = await renewal;
    }
    return session;
  };
}

/** Gets new credentials. Rejects with a ProfileError, or with the error of a provider or a token file. */
export async function openSession(source: CredentialSource, providers: SessionProviders): Promise<Session> {
  const named = (role: Role) => ({ ...role, RoleSessionName: role.RoleSessionName || providers.sessionName });
  switch (source.kind) {
    case 'key':
    case 'environment':
      return { credentials: source.credentials };
    case 'process':
      return runProcess(source.profile, source.command, providers.env);
    case 'web-identity': {
      const { RoleArn, RoleSessionName, DurationSeconds } = named(source.role);
      const WebIdentityToken = (await readTextFile(source.tokenFile)).trim();
      return providers.assumeRoleWithWebIdentity({
        RoleArn,
        RoleSessionName,
        DurationSeconds,
        WebIdentityToken,
      });
    }
    case 'role': {
      const { credentials } = await openSession(source.source, providers);
      const { SerialNumber: device } = source.role;
      const TokenCode = device && (await providers.askCode(device));
      return providers.assumeRole({ ...named(source.role), TokenCode }, credentials);
    }
    default:
      return providers.openWithSdk(source);
  }
}

const optionalText = Type.Optional(Type.Union([Type.String(), Type.Null()]));
const processOutput = Type.Object({
  Version: Type.Literal(1),
  AccessKeyId: Type.String(),
  SecretAccessKey: Type.String(),
  SessionToken: optionalText,
  Expiration: optionalText,
});

/** Runs a `credential_process`. Its output is secret, so no error repeats it, or has a cause that does. */
async function runProcess(profile: string, command: string, env: Environment): Promise<Session> {
  const failed = (message: string) => new ProfileError('SourceFailed', profile, message);
  const running = promisify(exec)(command, { env });
  running.child.stdin?.end();
  const { stdout } = await running.catch(({ stderr = '' }: { readonly stderr?: string }) => {
    // The error message of `lockholm login --credentials` is complete, so pass it on without a prefix.
    const [, own] = stderr.split('lockholm: ');
    throw failed(own?.trim() ?? `The credential_process of ${profile} failed. ${stderr}`.trim());
  });
  try {
    const output = parseAs(processOutput, JSON.parse(stdout));
    const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, SessionToken, Expiration } = output;
    return {
      credentials: { accessKeyId, secretAccessKey, ...(SessionToken && { sessionToken: SessionToken }) },
      ...(Expiration && { expires: Date.parse(Expiration) }),
    };
  } catch {
    throw failed(`The credential_process of ${profile} printed no credentials in JSON of version 1.`);
  }
}
