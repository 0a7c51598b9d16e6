/** The check of `lockholm doctor` that compares a tenant's HSM host with its entry in the account. */
import { dirname } from 'node:path';
import { secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { messageOf } from '@lockholm/base/errors';
import { ApiClient } from '../../client/api-client.ts';
import { selectProfile } from '../../client/api-profile.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import {
  describeOwnMachine,
  ENDED_CREDENTIAL,
  isEndedCredential,
  openHostClient,
} from '../../enrollment/host-credential.ts';
import { declareOwnMachine } from '../../enrollment/tenant-host.ts';
import { findRunningHost, isSameMachine, withHsmsAt } from '../../hsm-client/own-host.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Check, type Finding, fault, note, passUnless, problem } from '../check.ts';
import type { DoctorContext } from '../examine.ts';

/** Returns the command line that repeats `init` on this machine, with more flags. */
export function initLine({ kind, file, manager }: DoctorContext, flags = ''): string {
  const folder = file && manager.length > 0 ? ` --folder ${quoteForShell(dirname(file))}` : '';
  return `lockholm init --as ${kind}${folder} ${flags}`.trimEnd();
}

/** Checks the host's credential, and that the server is connected to the host. */
export const checkAccount: Check = async (doctorContext) => {
  const { data, servers } = doctorContext.settings;
  const profile = servers.profile ?? undefined;
  const init = initLine(doctorContext);
  const list = commandLine({ profile }, 'machine', 'list');
  try {
    const host = await openHostClient(data);
    const own = host === undefined ? await findWithProfile(data, profile) : await describeOwnMachine(host);
    if (own === undefined) return fault('The account lacks this machine.', init);
    if (own.MarkedLost !== undefined)
      return fault('This machine was marked as lost, and the server refuses it.', list);
    // Behind NAT, this machine may be unable to reach the address that the server uses.
    const address = (await findRunningHost(data))?.address ?? own.Address;
    return passUnless(
      !own.Connected && fault(own.Problem ?? 'The server is not connected.', init),
      host === undefined
        ? problem(
            `The service uses the profile ${profile}, with which a thief of this machine can do more than report its address. To give the service a credential of its own:`,
            init,
            'credential',
          )
        : await findAccessKey(data, profile),
      own.Zones.join() !== (servers.zones ?? []).join() &&
        problem('The account has other zones for this machine than its settings.', init, 'zones'),
      !own.OnServer &&
        own.Provider === undefined &&
        problem(
          'The custody report treats this machine as rented, and as subject to every jurisdiction. If it is your own, and stands on your own premises:',
          declareOwnMachine(own.MachineId, profile),
        ),
      ...(own.Clusters ?? []).flatMap((cluster) => checkCluster(cluster, own.Connected, address, profile)),
    );
  } catch (error) {
    return isEndedCredential(error) ? fault(ENDED_CREDENTIAL, init) : fault(messageOf(error), list);
  }
};

async function findWithProfile(
  data: string,
  profile: string | undefined,
): Promise<model.HsmMachine | undefined> {
  const { inspectHostFolder } = await import('@lockholm/server/supervisor/serve-hsms');
  const { hostId } = await inspectHostFolder(data);
  const { Machines } = await (await ApiClient.open({ data, profile })).call(model, 'ListHsmMachines', {});
  return Machines.find((machine) => isSameMachine(machine, hostId));
}

/** Returns a note if the profile still has an access key on this machine. A missing profile has none. */
async function findAccessKey(data: string, profile: string | undefined): Promise<Finding | false> {
  const found = await selectProfile({ data, profile }, process.env).catch(() => undefined);
  const id = found?.settings.aws_access_key_id;
  if (found === undefined || id === undefined) return false;
  return note(
    `The service does not need the access key ${id} of the profile ${profile}. Unless you need it here, remove it, because a thief of this machine would get it.`,
    `editor ${quoteForShell(found.profiles.files[1])}`,
  );
}

/** As in `lockholm status`, an inactive HSM is a problem only if it makes the cluster's keys unusable. */
function checkCluster(
  { ClusterId, Region: region, SecretsProblem, HsmProblem }: model.MachineCluster,
  isConnected: boolean,
  address: string,
  profile: string | undefined,
): readonly Finding[] {
  const record = withTarget(secretsTagCommand(ClusterId, 'elsewhere', region), { profile });
  const findings = SecretsProblem === undefined ? [] : [fault(SecretsProblem, record)];
  if (HsmProblem === undefined || !isConnected) return findings;
  const { IsReverted, IsOutage } = HsmProblem;
  const message = withHsmsAt(HsmProblem.Message, address);
  const command = commandLine({ profile, region }, 'key-store', IsReverted ? 'restore' : 'unlock', ClusterId);
  return [
    ...findings,
    IsReverted || IsOutage ? problem(message, command, ClusterId) : note(message, command),
  ];
}
