/**
 * Registers a tenant's HSM host in the tenant's account. `init` does that with an administrator's profile, and
 * gives the host a credential of its own, with which the host reports its address at every start. A host
 * without such a credential registers itself with its profile instead.
 */

import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { addressText } from '@lockholm/base/net/address';
import { splitList } from '@lockholm/base/text/comma-list';
import { REPLACE_MACHINE_CREDENTIAL } from '@lockholm/base/text/hsm-commands';
import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import type { RunningHost } from '@lockholm/server/supervisor/served-hsms';
import { ApiClient, ApiFailure } from '../client/api-client.ts';
import { commandLine } from '../client/command-line.ts';
import { ignoreError } from '../client/task.ts';
import { providerIn } from '../declarations/provider.ts';
import { isInstalledFolder } from '../installation/settings-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import {
  describeOwnMachine,
  ENDED_CREDENTIAL,
  isEndedCredential,
  openHostClient,
  saveHostCredential,
} from './host-credential.ts';

/** How a machine registers itself in an account. The values come from its settings, or from `init`. */
export interface AddOptions {
  readonly data: string;
  readonly profile?: string;
  /** The machine's hosting provider. `providerJurisdiction` lists its jurisdictions. */
  readonly provider?: string;
  readonly providerJurisdiction?: string;
  /** Where the server reaches this machine, if not at the address on which it listens. */
  readonly address?: string;
  /** The Availability Zones whose HSMs the machine runs, separated by commas. The default is all zones. */
  readonly zones?: string;
}

/** The step of `--restore` that marks the old host as lost, before this host is registered. */
interface Replacement {
  markLost(): Promise<void>;
}

/** A host that is registered in the account, and the address at which the server connects to it. */
export interface Registered {
  readonly MachineId: string;
  readonly Address: string;
  readonly Port: number;
  /** Resolves with the server's description of the host, or with undefined if the account lacks it. */
  describe(): Promise<model.HsmMachine | undefined>;
}

/** The server of a host's service, and the call with which the host announces its address there. */
export interface HostServer {
  readonly api: ApiClient;
  announce(host: RunningHost): Promise<Registered>;
}

type Host = Pick<RunningHost, 'address' | 'hostId' | 'key'>;

const DEFAULT_PORT = machineKinds['tenant-hsm-host'].port;
const CONNECT_MS = 45_000;
const POLL_MS = 500;
const RETRY_MS = 5_000;

/**
 * Returns the API client for the profile. Rejects with Failure if the host's pre-shared key would be sent in
 * plaintext.
 */
export async function openAccount(options: AddOptions): Promise<ApiClient> {
  const api = await ApiClient.open(options);
  const { protocol, hostname, origin } = api.endpoint;
  if (protocol === 'http:' && !isOwnAddress(await resolveName(hostname)))
    throw new Failure(
      `${origin} has no TLS, so the key of this machine would cross the network unencrypted. Use https.`,
    );
  return api;
}

/** Returns the server of a host's service. Rejects with Failure if the host has no usable credential. */
export async function openHostServer(options: AddOptions): Promise<HostServer> {
  const own = await openHostClient(options.data);
  if (own !== undefined) return { api: own, announce: (host) => reportMachine(own, host, options) };
  const api = await openAccount(options);
  return { api, announce: (host) => addWithProfile(api, host, options) };
}

/** Returns the local address from which this machine reaches the server, with the default port. */
export const defaultListen = async ({ endpoint }: ApiClient): Promise<string> =>
  addressText({ host: await addressTowards(endpoint.hostname), port: DEFAULT_PORT });

/**
 * Registers a host that has just started, and returns the text to print.
 *
 * If registration fails, the host keeps running, because the server may be down or the credential may have
 * ended. But a host that was marked as lost is stopped, and exits with code 2, so that its
 * service is not restarted.
 */
export async function addAtStart(
  server: HostServer,
  host: RunningHost,
  options: AddOptions,
): Promise<string> {
  try {
    return await addMachine(server, host, options);
  } catch (error) {
    if (error instanceof ApiFailure && error.code === 'MachineMarkedLostException') {
      await host.stop();
      throw new Failure(error.message, EXIT_USAGE, error);
    }
    if (isOutage(error)) void addLater(server, host, options);
    return unconfirmed(error);
  }
}

const unconfirmed = (error: unknown): string =>
  isEndedCredential(error)
    ? `${ENDED_CREDENTIAL} Run on this machine: ${REPLACE_MACHINE_CREDENTIAL}`
    : `The server did not confirm this machine, which waits for it: ${messageOf(error)}`;

/** Whether the server is unavailable. A call that got no response has the network error as its cause. */
const isOutage = (error: unknown): boolean =>
  error instanceof ApiFailure ? error.status >= 500 : error instanceof Failure && error.cause !== undefined;

/**
 * Retries the registration until the server responds, because the server cannot connect to a host whose
 * address or key has changed. Never rejects.
 */
async function addLater(server: HostServer, host: RunningHost, options: AddOptions): Promise<void> {
  while (!(await Promise.race([host.stopped, delay(RETRY_MS, undefined, { ref: false })]))) {
    try {
      return printNotice(await addMachine(server, host, options));
    } catch (error) {
      if (!isOutage(error)) return printNotice(unconfirmed(error));
    }
  }
}

async function addMachine(server: HostServer, host: RunningHost, options: AddOptions): Promise<string> {
  const registered = await server.announce(host);
  const machine = await awaitServer(registered, host.stopped);
  return [
    `The server is connected. Your account's new HSMs run here, on the ports from ${registered.Port + 1}.`,
    ['Next, on this machine:', ...nextCommands(machine, options)].join('\n  '),
    ...custodyNotes(machine, options),
  ].join('\n');
}

/** Returns the address and the port at which the server reaches the host. */
async function findEndpoint(api: ApiClient, host: Host, { address }: AddOptions) {
  const colon = host.address.lastIndexOf(':');
  const named = await resolveName(address ?? host.address.slice(0, colon));
  const Address = ['0.0.0.0', '::'].includes(named) ? await addressTowards(api.endpoint.hostname) : named;
  return { Address, Port: Number(host.address.slice(colon + 1)) };
}

async function buildRequest(
  api: ApiClient,
  host: Host,
  options: AddOptions,
): Promise<model.AddHsmMachineRequest> {
  return {
    ...(await findEndpoint(api, host, options)),
    HostId: host.hostId,
    Key: host.key.toString('hex'),
    ...(options.zones !== undefined && { Zones: splitList(options.zones) }),
  };
}

async function reportMachine(own: ApiClient, host: Host, options: AddOptions): Promise<Registered> {
  const Endpoint = await findEndpoint(own, host, options);
  const { Machine } = await own.call(model, 'ReportHsmMachine', { Endpoint });
  return { MachineId: Machine.MachineId, ...Endpoint, describe: () => describeOwnMachine(own) };
}

async function addWithProfile(api: ApiClient, host: Host, options: AddOptions): Promise<Registered> {
  const request = await buildRequest(api, host, options);
  const { MachineId } = await api.call(model, 'AddHsmMachine', request);
  const describe = async () =>
    (await api.call(model, 'ListHsmMachines', {})).Machines.find((each) => each.MachineId === MachineId);
  return { MachineId, Address: request.Address, Port: request.Port, describe };
}

/**
 * Registers the host in the account, or updates its entry, and gives the host a new credential. It also
 * declares the hosting provider for the custody report, if the options name one.
 */
export async function registerMachine(
  api: ApiClient,
  host: Host,
  options: AddOptions,
  replacement?: Replacement,
): Promise<Registered> {
  const provider = providerIn(options);
  const request = { ...(await buildRequest(api, host, options)), CreateCredential: true };
  const add = () => api.call(model, 'AddHsmMachine', request);
  if (replacement !== undefined) {
    // Try the registration first, so that an error such as a refused address appears before the old host is
    // marked as lost. A conflict is expected, because the old host still has these Availability Zones.
    await add().catch(ignoreError('ConflictException'));
    await replacement.markLost();
  }
  const { MachineId, Credential } = await add();
  if (Credential === undefined)
    throw new Failure('The server gives machines no credential. Upgrade it first.');
  await saveHostCredential(options.data, api, Credential);
  if (provider) await api.call(model, 'DeclareHsmMachine', { MachineId, ...provider });
  const own = assertDefined(await openHostClient(options.data), 'credential');
  return { MachineId, Address: request.Address, Port: request.Port, describe: () => describeOwnMachine(own) };
}

/** The server has not connected to a host in time. */
export class NotConnected extends Failure {}

/**
 * Returns the machine's description once the server has connected. Rejects with NotConnected after a timeout,
 * or once `stopped` resolves.
 */
export async function awaitServer(
  { Address, Port, describe }: Registered,
  stopped?: RunningHost['stopped'],
): Promise<model.HsmMachine> {
  printNotice(`Waiting for the server to connect to ${addressText({ host: Address, port: Port })}...`);
  for (const deadline = performance.now() + CONNECT_MS; ; ) {
    const hasStopped = await Promise.race([delay(POLL_MS), ...(stopped ? [stopped] : [])]);
    const machine = await describe();
    if (machine?.Connected) return machine;
    if (!hasStopped && performance.now() < deadline) continue;
    throw new NotConnected(
      `${machine?.Problem ?? 'The server did not connect'}.\nIf it reaches this machine at another address, name that with --address.`,
    );
  }
}

/**
 * Returns the commands that unlock the machine's HSMs, or the command that creates a key store if it has no
 * HSMs. `flags` are added to the latter.
 */
export function nextCommands(
  { Address, Clusters = [] }: model.HsmMachine,
  { data, profile }: Pick<AddOptions, 'data' | 'profile'>,
  flags: readonly string[] = [],
): readonly string[] {
  // Behind NAT, a command finds the HSMs through the host's data folder (hsm-client/own-host.ts).
  const target = { profile, ...(!isOwnAddress(Address) && !isInstalledFolder(data) && { data }) };
  const unlocks = Clusters.filter(({ HsmIds }) => HsmIds.length > 0).map(
    ({ ClusterId, Region: region }) =>
      `${commandLine({ ...target, region }, 'key-store', 'unlock', ClusterId)}  # unlocks its HSMs`,
  );
  if (unlocks.length > 0) return unlocks;
  return [commandLine(target, 'key-store', 'create', 'my-store', ...flags)];
}

/** Returns the command that declares a machine to be the tenant's own. */
export const declareOwnMachine = (id: string, profile: string | undefined): string =>
  commandLine({ profile }, 'custody', 'declare', '--machine', id, '--provider', OWN_PREMISES);

/** Returns a warning if the custody report does not count the machine as the tenant's own. */
export function custodyNotes(
  { MachineId, OnServer, Provider }: model.HsmMachine,
  { profile }: Pick<AddOptions, 'profile'>,
): readonly string[] {
  if (OnServer)
    return ["This is one of the server's machines, so the custody report counts it as the operator's."];
  if (Provider !== undefined) return [];
  return [
    `The custody report treats this machine as rented, and as subject to every jurisdiction. If it is your own, and stands on your own premises:\n  ${declareOwnMachine(MachineId, profile)}`,
  ];
}

async function resolveName(host: string): Promise<string> {
  const found = await lookup(host.replace(/^\[|\]$/g, '')).catch(() => undefined);
  if (found?.address) return found.address;
  throw new Failure(`${host} is neither an IP address nor a name that resolves.`);
}

/** Returns the address from which this machine reaches `host`. Connecting a UDP socket sends nothing. */
async function addressTowards(host: string): Promise<string> {
  const address = await resolveName(host);
  await using socket = createSocket(address.includes(':') ? 'udp6' : 'udp4');
  socket.connect(DEFAULT_PORT, address);
  await once(socket, 'connect');
  return socket.address().address;
}
