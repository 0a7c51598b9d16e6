/**
 * Creates the API clients for the two sides of a migration: the source, which is only read, and the
 * destination.
 *
 * Both profiles share one environment, in which AWS_ENDPOINT_URL would redirect the calls of both. So the
 * source's endpoint comes only from its profile, and each client gets its endpoint explicitly.
 */
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { Organizations } from '@aws-sdk/client-organizations';
import { S3 } from '@aws-sdk/client-s3';
import { S3Control } from '@aws-sdk/client-s3-control';
import { STS } from '@aws-sdk/client-sts';
import { isAwsHost } from '../../base/aws/hosts.ts';
import { AWS_SOURCE } from '../../base/aws/migration.ts';
import { ProfileError } from '../../base/aws/profiles/errors.ts';
import type { ResolvedProfile } from '../../base/aws/profiles/resolve.ts';
import * as model from '../../base/aws/shapes/lockholm.ts';
import { messageOf } from '../../base/errors.ts';
import { commandRoute } from '../../base/net/outgoing.ts';
import { SdkHandler } from '../sdk/handler.ts';
import { connectProfile, endpointSettings } from '../sdk/profile.ts';
import { ApiClient, ApiFailure } from '../../cli/client/api-client.ts';
import { loadProfile, type ProfileOptions } from '../../cli/client/api-profile.ts';
import { EXIT_USAGE, Failure } from '../../cli/terminal/failure.ts';
import { askMfaCode } from '../../cli/terminal/mfa-prompt.ts';
import type { CallLockholm, Endpoint } from '../copier/contract.ts';
import { describeError, isFinalResponse, isOutage, throwIfFatal } from '../sdk/errors.ts';
import type { MigrateOptions } from '../../cli/commands/migrate/options.ts';
import { retryOutages, withRetries } from '../sdk/retries.ts';
import { explainProfileError, resolveSource, type SourceProfile } from './source-profile.ts';

export interface Identity {
  readonly account: string;
  readonly partition: string;
  readonly arn: string;
  /** The value of `aws:userid`. */
  readonly userId: string;
}

export type Clients = ReturnType<typeof openClients>;

export interface Source extends Clients {
  /** The source's name in the destination's migration records: `aws`, or a host and port. */
  readonly name: string;
  readonly isLockholm: boolean;
  /** The caller's identity, or undefined for a store that has only the S3 API. */
  readonly identity: Identity | undefined;
}

export interface Destination extends Clients {
  readonly identity: Identity;
  readonly lockholm: CallLockholm;
}

export interface Sides {
  readonly from: Source;
  readonly to: Destination;
}

/** Matches the names of the SDK commands that may be sent to the source. */
const READ = /^(?:Get|List|Describe|Head)|^(?:Decrypt|GenerateMac)Command$/;
const ATTEMPTS = 5;

/**
 * Signs in to both sides. Rejects with a Failure if a profile is unusable, or if both name the same account.
 */
export async function openSides(options: MigrateOptions): Promise<Sides> {
  const to = await openDestination(options);
  const { accessKeyId } = await to.endpoint.credentials();
  const from = await openSource(await resolveSource(options, accessKeyId, process.env));
  if (from.endpoint.url?.origin === to.endpoint.url?.origin && from.identity?.account === to.identity.account)
    throw new Failure('The source is the destination. Name the Lockholm account with --profile.', EXIT_USAGE);
  return { from, to };
}

/** Signs in to the destination. Rejects with a Failure if the profile is unusable. */
export async function openDestination({
  data,
  profile: name,
  endpointUrl,
}: Omit<ProfileOptions, 'region'>): Promise<Destination> {
  const profile = await loadProfile({ data, profile: name, endpointUrl });
  const { endpoint: url, region, ca } = profile;
  const credentials = async () => {
    const { accessKeyId, secretAccessKey, sessionToken } = (await profile.renew?.()) ?? profile.credentials;
    // Mark the credentials as expiring, so that the SDK asks for them on every call. `renew` has its own
    // cache.
    const end = profile.renew && { expiration: new Date() };
    return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }), ...end };
  };
  const clients = openClients({
    label: name === undefined ? 'the destination' : `the profile ${name}`,
    endpoint: { url, region, ca, credentials },
    credentials,
    isReadOnly: false,
    newHandler: () => new SdkHandler(commandRoute(ca), 300_000),
  });
  const api = new ApiClient(profile);
  return {
    ...clients,
    identity: await identify(clients),
    lockholm: withRetries((operation, input) => api.call(model, operation, input)),
  };
}

async function openSource({ profile, url }: SourceProfile): Promise<Source> {
  const { region, ca, credentials, clientSettings } = await connectProfile(profile, undefined, askMfaCode);
  const endpoint = { url, region, credentials, ca };
  const newHandler = () => clientSettings('STS').requestHandler;
  const clients = openClients({
    label: `the profile ${profile.name}`,
    endpoint,
    credentials,
    profile,
    newHandler,
    isReadOnly: true,
  });
  await credentials().catch((error: unknown) => {
    if (error instanceof ProfileError) throw explainProfileError(error, profile.profiles);
    throwIfFatal(error, clients.label);
    throw new Failure(`Signing in with ${clients.label} failed: ${describeError(error)}`);
  });
  if (url === undefined || isAwsHost(url.hostname))
    return { ...clients, name: AWS_SOURCE, isLockholm: false, identity: await identify(clients) };
  if (await isLockholm(url, endpoint))
    return { ...clients, name: url.host, isLockholm: true, identity: await identify(clients) };
  // A store without STS may return any error, so its credentials are verified only when its buckets are
  // listed.
  const identity = await identifyIfSupported(clients);
  // A server with STS that is not Lockholm is treated as AWS.
  return { ...clients, name: identity ? AWS_SOURCE : url.host, isLockholm: false, identity };
}

/** Detects a Lockholm server, which either serves GetAccountUsage or names that action in its refusal. */
async function isLockholm(url: URL, { region, ca, credentials }: Endpoint): Promise<boolean> {
  const { accessKeyId, secretAccessKey, sessionToken } = await credentials();
  const signer = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  return new ApiClient({ endpoint: url, region, ca, credentials: signer })
    .call(model, 'GetAccountUsage', {})
    .then(
      (usage) => typeof usage.RowBytes === 'number',
      (error: unknown) => {
        // Fail if there is no response. Otherwise a Lockholm source would be mistaken for AWS, and its
        // migration records would not be found.
        if (isOutage(error) || (error instanceof Failure && !(error instanceof ApiFailure))) throw error;
        return messageOf(error).includes('lockholm:GetAccountUsage');
      },
    );
}

type StsSide = Pick<Clients, 'label' | 'sts'>;

/** Calls GetCallerIdentity. Resolves to undefined if the response names no account. */
async function readIdentity(side: StsSide): Promise<Identity | undefined> {
  const {
    Account: account = '',
    Arn: arn = '',
    UserId: userId = '',
  } = await side.sts().getCallerIdentity({});
  return /^\d{12}$/.test(account)
    ? { account, arn, userId, partition: arn.split(':')[1] ?? 'aws' }
    : undefined;
}

async function identify(side: StsSide): Promise<Identity> {
  try {
    const identity = await readIdentity(side);
    if (identity === undefined) throw new Error('STS named no account');
    return identity;
  } catch (error) {
    throwIfFatal(error, side.label);
    throw new Failure(`Signing in with ${side.label} failed: ${describeError(error)}`);
  }
}

/**
 * Returns the caller's identity, or undefined for a store without STS. Rejects with a Failure after an error
 * that may be transient, because the run would otherwise leave out the source's keys and identities.
 */
export const identifyIfSupported = (side: StsSide): Promise<Identity | undefined> =>
  readIdentity(side).catch((error: unknown) => {
    if (isFinalResponse(error)) return undefined;
    throwIfFatal(error, side.label);
    throw new Failure(
      `STS failed for ${side.label} (${describeError(error)}), so it is unknown whether the source has keys and identities. Check the source, and run the command again.`,
    );
  });

interface Connection {
  /** A phrase for messages, such as `the profile old`. */
  readonly label: string;
  readonly endpoint: Endpoint;
  readonly credentials: () => Promise<{ accessKeyId: string; secretAccessKey: string }>;
  readonly isReadOnly: boolean;
  /** The profile whose settings select among AWS's own endpoints, if `endpoint` has no URL. */
  readonly profile?: ResolvedProfile;
  newHandler(): SdkHandler;
}

interface SdkClient {
  readonly middlewareStack: {
    add(middleware: typeof refuseWrites | typeof retryOutages, options: { step: 'initialize' }): void;
  };
}

/**
 * SDK middleware that rejects everything but reads, so that a bug in this program cannot change the source.
 */
function refuseWrites<Next>(next: Next, { commandName = '' }: { commandName?: string | undefined }): Next {
  if (!READ.test(commandName))
    throw new Failure(`${commandName} was not sent, because the source is only read.`);
  return next;
}

/**
 * Fixes the endpoint of the S3 Control client. It would otherwise put the account ID in front of the host
 * name, and only AWS resolves such names.
 */
const withoutAccountPrefix = (url: URL) => ({ endpointProvider: () => ({ url }) });

function openClients({ label, endpoint, credentials, isReadOnly, profile, newHandler }: Connection) {
  const { url } = endpoint;
  const requestHandler = newHandler();
  const settings = (region = endpoint.region) => ({
    region,
    credentials,
    requestHandler,
    maxAttempts: ATTEMPTS,
    ...endpointSettings(url?.href, profile),
  });
  const perRegion = <Client extends SdkClient>(
    create: (given: ReturnType<typeof settings>) => Client,
    { failsFast = false } = {},
  ) => {
    const clients = new Map<string, Client>();
    return (region = endpoint.region): Client =>
      clients.getOrInsertComputed(region, () => {
        const client = create(settings(region));
        if (isReadOnly) client.middlewareStack.add(refuseWrites, { step: 'initialize' });
        if (!failsFast) client.middlewareStack.add(retryOutages, { step: 'initialize' });
        return client;
      });
  };
  return {
    label,
    endpoint,
    settings,
    // Do not wait for STS during an outage. It is called first, so a failure more likely means a wrong
    // address.
    sts: perRegion((given) => new STS(given), { failsFast: true }),
    iam: perRegion((given) => new IAM(given)),
    kms: perRegion((given) => new KMS(given)),
    s3: perRegion((given) => new S3({ ...given, forcePathStyle: url !== undefined })),
    s3Control: perRegion((given) => new S3Control({ ...given, ...(url && withoutAccountPrefix(url)) })),
    organizations: perRegion((given) => new Organizations(given)),
    close: () => requestHandler.destroy(),
  };
}
