/**
 * Registers a tenant's HSM host in the tenant's account. The host registers again at every start, so that the
 * server gets its current address and pre-shared key.
 */

import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { messageOf } from '@lockholm/base/errors';
import { addressText } from '@lockholm/base/net/address';
import { splitList } from '@lockholm/base/text/comma-list';
import { OWN_PREMISES } from '@lockholm/custody-rules/jurisdictions';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import type { HostFolder, RunningHost } from '@lockholm/server/supervisor/served-hsms';
import { ApiClient, ApiFailure } from '../client/api-client.ts';
import { commandLine } from '../client/command-line.ts';
import { ignoreError } from '../client/task.ts';
import { providerIn } from '../declarations/provider.ts';
import { isInstalledFolder } from '../installation/settings-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';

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
}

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

/** Returns the local address from which this machine reaches the server, with the default port. */
export const defaultListen = async ({ endpoint }: ApiClient): Promise<string> =>
  addressText({ host: await addressTowards(endpoint.hostname), port: DEFAULT_PORT });

/**
 * Registers a host that has just started, and returns the text to print.
 *
 * If registration fails, the host keeps running, because the server may be down or the profile's access key
 * may have been replaced. But a host that was marked as lost is stopped, and exits with code 2, so that its
 * service is not restarted.
 */
export async function addAtStart(api: ApiClient, host: RunningHost, options: AddOptions): Promise<string> {
  try {
    return await addMachine(api, host, options);
  } catch (error) {
    if (error instanceof ApiFailure && error.code === 'MachineMarkedLostException') {
      await host.stop();
      throw new Failure(error.message, EXIT_USAGE, error);
    }
    if (isOutage(error)) void addLater(api, host, options);
    return unconfirmed(error);
  }
}

const unconfirmed = (error: unknown): string =>
  `The server did not confirm this machine, which waits for it: ${messageOf(error)}`;

/** Whether the server is unavailable. A call that got no response has the network error as its cause. */
const isOutage = (error: unknown): boolean =>
  error instanceof ApiFailure ? error.status >= 500 : error instanceof Failure && error.cause !== undefined;

/**
 * Retries the registration until the server responds, because the server cannot connect to a host whose
 * address or key has changed. Never rejects.
 */
async function addLater(api: ApiClient, host: RunningHost, options: AddOptions): Promise<void> {
  while (!(await Promise.race([host.stopped, delay(RETRY_MS, undefined, { ref: false })]))) {
    try {
      return printNotice(await addMachine(api, host, options));
    } catch (error) {
      if (!isOutage(error)) return printNotice(unconfirmed(error));
    }
  }
}

async function addMachine(api: ApiClient, host: RunningHost, options: AddOptions): Promise<string> {
  const registered = await registerMachine(api, host, options);
  // Keep the host registered after a failure, because removing it would lose its declared hosting provider.
  const machine = await awaitServer(api, registered, { hasHadHsms: true, stopped: host.stopped });
  return [
    `The server is connected. Your account's new HSMs run here, on the ports from ${registered.Port + 1}.`,
    ['Next, on this machine:', ...nextCommands(machine, options)].join('\n  '),
    ...custodyNotes(machine, options),
  ].join('\n');
}

/**
 * Registers the host in the account, or updates its entry. It also declares the hosting provider for the
 * custody report, if the options name one.
 */
export async function registerMachine(
  api: ApiClient,
  host: Pick<RunningHost, 'address' | 'hostId' | 'key'>,
  { address, zones, ...answers }: AddOptions,
  replacement?: Replacement,
): Promise<Registered> {
  const provider = providerIn(answers);
  const colon = host.address.lastIndexOf(':');
  const named = await resolveName(address ?? host.address.slice(0, colon));
  const Address = ['0.0.0.0', '::'].includes(named) ? await addressTowards(api.endpoint.hostname) : named;
  const Port = Number(host.address.slice(colon + 1));
  const add = () =>
    api.call(model, 'AddHsmMachine', {
      Address,
      Port,
      HostId: host.hostId,
      Key: host.key.toString('hex'),
      ...(zones !== undefined && { Zones: splitList(zones) }),
    });
  if (replacement !== undefined) {
    // Try the registration first, so that an error such as a refused address appears before the old host is
    // marked as lost. A conflict is expected, because the old host still has these Availability Zones.
    await add().catch(ignoreError('ConflictException'));
    await replacement.markLost();
  }
  const { MachineId } = await add();
  if (provider) await api.call(model, 'DeclareHsmMachine', { MachineId, ...provider });
  return { MachineId, Address, Port };
}

/** Returns the account's entry for a host, if it has one. */
export const describeRegistered = async (api: ApiClient, id: string): Promise<model.HsmMachine | undefined> =>
  (await api.call(model, 'ListHsmMachines', {})).Machines.find(({ MachineId }) => MachineId === id);

/**
 * Returns the machine's description once the server has connected. Rejects with Failure after a timeout, or
 * if the host stops. In that case, a host that has never had HSMs is also removed from the account.
 */
export async function awaitServer(
  api: ApiClient,
  { MachineId, Address, Port }: Registered,
  { hasHadHsms, stopped }: Pick<HostFolder, 'hasHadHsms'> & Partial<Pick<RunningHost, 'stopped'>>,
): Promise<model.HsmMachine> {
  printNotice(`Waiting for the server to connect to ${addressText({ host: Address, port: Port })}...`);
  for (const deadline = performance.now() + CONNECT_MS; ; ) {
    const hasStopped = await Promise.race([delay(POLL_MS), ...(stopped ? [stopped] : [])]);
    const machine = await describeRegistered(api, MachineId);
    if (machine?.Connected) return machine;
    if (!hasStopped && performance.now() < deadline) continue;
    if (!hasHadHsms) await api.call(model, 'RemoveHsmMachine', { MachineId });
    throw new Failure(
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
