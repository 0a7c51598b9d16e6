/**
 * Signs in to an AWS account and sends the custody report's calls. It uses the AWS SDK, which resolves the
 * endpoints of each partition and retries throttled calls.
 */
import { AssumeRoleCommand, GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import { errorName, isNetworkError } from '@lockholm/aws-clients/error-name';
import {
  type AskCode,
  type AwsProfile,
  openProfile,
  SESSION_NAME,
  sessionOf,
} from '@lockholm/aws-clients/profile';
import { ProfileError } from '@lockholm/aws-profiles/errors';
import { isAwsHost } from '@lockholm/base/aws/hosts';
import { messageOf } from '@lockholm/base/errors';
import { isUntrusted } from '@lockholm/base/net/connection-error';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { isObject } from '@lockholm/base/text/json';
import { clients, commands, serviceIdOf } from './commands.ts';
import type { AwsAccount, AwsRequest, SendToAws } from './recording.ts';

export interface SignIn {
  /** The AWS profile. If undefined, the environment determines the credentials. */
  readonly profile: string | undefined;
  /** A role to assume with those credentials. */
  readonly role: string | undefined;
  readonly regions: readonly string[];
  /** Prompts for an MFA code. Sign-ins that share this function also share the session of each profile. */
  readonly askCode: AskCode;
  /**
   * The data folder of a local Lockholm server. AWS profiles that are stored in that folder are untrusted,
   * and may use only an access key.
   */
  readonly data: string;
}

export interface AwsConnection {
  readonly account: AwsAccount;
  readonly send: SendToAws;
  /** Closes the sockets. A later call opens new ones. */
  close(): void;
}

/** Signing in failed. The message is one sentence. */
export class SignInError extends Error {
  override readonly name = 'SignInError';
}

type Credentials = STSClient['config']['credentials'];

/** The SDK's clients differ only in the types of their commands, which calls.ts checks. */
interface Client {
  send(command: unknown): Promise<unknown>;
  destroy(): void;
}

/**
 * The maximum number of concurrent calls per service and Region. It is low because the account's own
 * applications share the same rate limits.
 */
const LANES = 4;
const ATTEMPTS = 5;
const RENEW_BEFORE_MS = 600_000;

const settings = (profile: AwsProfile, service: string) => ({
  ...profile.clientSettings(service),
  ...(!process.env.AWS_MAX_ATTEMPTS && { maxAttempts: ATTEMPTS }),
  retryMode: 'adaptive',
});

/**
 * The open profiles. Each is opened once per run, so that the user enters one MFA code for any number of
 * roles.
 */
const profiles = new WeakMap<AskCode, Map<string | undefined, Promise<AwsProfile>>>();

const profileOf = ({ profile, regions, askCode, data }: SignIn): Promise<AwsProfile> =>
  profiles
    .getOrInsert(askCode, new Map<string | undefined, Promise<AwsProfile>>())
    .getOrInsertComputed(profile, () => openProfile(profile, regions[0], askCode, data));

/**
 * Signs in, and returns a connection to the account that the credentials belong to. Rejects with SignInError.
 */
export async function connectToAws(signIn: SignIn): Promise<AwsConnection> {
  // The profile's Region.
  let home = '';
  try {
    const profile = await profileOf(signIn);
    home = profile.region;
    const credentials = findCredentials(profile, signIn.role);
    const config = (service: string, region: string) => ({
      ...settings(profile, service),
      credentials,
      region,
    });
    const account = { ...(await identify(new STSClient(config('STS', home)))), home, only: signIn.regions };
    return { account, ...openClients(config, account) };
  } catch (error) {
    throw new SignInError(explain(error, signIn, home), { cause: error });
  }
}

async function identify(sts: STSClient): Promise<Omit<AwsAccount, 'home' | 'only'>> {
  let host = '';
  sts.middlewareStack.add(
    (next) => (call) => {
      if (isObject(call.request)) host = String(call.request.hostname);
      return next(call);
    },
    { step: 'finalizeRequest' },
  );
  const { Account: id, Arn = '' } = await sts.send(new GetCallerIdentityCommand());
  const partition = Arn.split(':')[1];
  if (!id || !partition) throw new Error('STS named no account');
  return { id, partition, ...(!isAwsHost(host) && { otherHost: host }) };
}

function findCredentials(profile: AwsProfile, role: string | undefined): Credentials {
  const { region, credentials } = profile;
  if (role === undefined) return credentials;
  const sts = new STSClient({ ...settings(profile, 'STS'), region, credentials });
  const assume = async () =>
    sessionOf(await sts.send(new AssumeRoleCommand({ RoleArn: role, RoleSessionName: SESSION_NAME })));
  // Each client asks for credentials, and all share one session.
  const queue = new TaskQueue();
  let current: Awaited<ReturnType<typeof assume>> | undefined;
  return () =>
    queue.run(async () => {
      if (!current || current.expiration.getTime() - Date.now() < RENEW_BEFORE_MS) current = await assume();
      return current;
    });
}

/**
 * An endpoint provider for S3 Control that does not prefix the host name with the account ID. Only AWS
 * resolves such names.
 */
const withoutAccountPrefix = ({ Endpoint = '' }: { Endpoint?: string | undefined }) => ({
  url: new URL(Endpoint),
});

function openClients(
  config: (service: string, region: string) => object,
  { otherHost }: AwsAccount,
): Pick<AwsConnection, 'send' | 'close'> {
  // Servers other than AWS rarely have a host name for each bucket.
  const forcePathStyle = otherHost !== undefined;
  const open = new Map<string, { readonly client: Client; sent: number }>();
  const lanes = new TaskQueue();
  const send = ({ call, region, input }: AwsRequest) => {
    const service = call.slice(0, call.indexOf(':')) as keyof typeof clients;
    const place = `${service} ${region}`;
    const entry = open.getOrInsertComputed(place, () => {
      // A queue's URL comes from a response, so it must not determine where signed requests are sent.
      const own = { ...config(serviceIdOf(service), region), useQueueUrlAsEndpoint: false, forcePathStyle };
      const host = forcePathStyle && service === 's3control' && { endpointProvider: withoutAccountPrefix };
      return { client: new clients[service]({ ...own, ...host }) as Client, sent: 0 };
    });
    const command = new (commands[call] as new (input: object) => unknown)(input);
    // CloudTrail allows two lookups a second.
    const lane = service === 'cloudtrail' ? 0 : entry.sent++ % LANES;
    return lanes.run(() => entry.client.send(command), `${place} ${lane}`);
  };
  return {
    send,
    close() {
      for (const { client } of open.values()) client.destroy();
      open.clear();
    },
  };
}

function explain(error: unknown, { profile, role }: SignIn, region: string): string {
  const name = errorName(error);
  const message = messageOf(error).split('\n', 1)[0] ?? '';
  if (name === 'EPROXY')
    return `AWS cannot be reached in the Region ${region} (${message}): check the Region's name, HTTPS_PROXY and NO_PROXY.`;
  const whose = profile === undefined ? '' : ` of the profile ${profile}`;
  if (error instanceof ProfileError)
    return error.code === 'NoCredentials' && profile === undefined && error.profile === 'default'
      ? 'No AWS credentials were found: name a profile with --profile, or see a made-up account with --demo.'
      : message;
  if (isUntrusted(error))
    return 'The certificate of AWS or of a proxy is not trusted: name its authority in AWS_CA_BUNDLE.';
  if (/expired/i.test(`${name} ${message}`) || /sso login/.test(message))
    return `The AWS session${whose} has expired: sign in again, for example with aws sso login.`;
  if (name === 'CredentialsProviderError') return `The AWS credentials${whose} cannot be loaded: ${message}`;
  if (isNetworkError(name))
    return `AWS cannot be reached in the Region ${region} (${name}): check the Region's name, the network and AWS_ENDPOINT_URL.`;
  if (name === 'InvalidClientTokenId' || name === 'SignatureDoesNotMatch')
    return `AWS refuses the credentials${whose} in ${region}: check that they are current, and that this Region is enabled.`;
  return `Signing in to AWS${role === undefined ? '' : ` as ${role}`} failed: ${message}`;
}
