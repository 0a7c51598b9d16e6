/**
 * Produces the custody report's facts (inputs to its rules) about key material in a "device": a PKCS#11 token
 * that backs an HSM cluster.
 *
 * The server cannot distinguish a software token from a hardware HSM. So by default, a token is modelled as
 * files on the HSMs' machine that are encrypted under the PIN, and a person or company (a "party") with both
 * can extract the key.
 *
 * The operator can declare the token to be hardware, with the fact `hardware`. The PIN then only lets a party
 * use the key. Two kinds of party can still extract it. The holders of the hardware's backups, whom the
 * declaration names, can do so because a vendor's backup tools copy even non-extractable keys. So can an
 * attacker who steals the hardware and gets its PIN.
 */

import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { type Fact, type FactOf, type FactWithoutBasis, factsOfKind } from '@lockholm/custody-rules/facts';
import { DEVICE_ROLE, deviceName, devicePinName, THIS } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { DISK_ATTACKER } from '@lockholm/custody-rules/server-vocabulary';
import type { HsmCluster, Machine, Sources } from '../../sources/index.ts';
import { declaredFacts } from '../../sources/index.ts';
import { type AccessPeriod, accessToHsmHost } from '../shared/exposures.ts';
import { presentName } from '../shared/nodes.ts';

type ClusterDevice = NonNullable<HsmCluster['device']>;

/**
 * Returns the `hardware` declarations for a token. Tokens on different machines may share a name, so the host
 * must match too.
 */
const declarationsOf = (
  all: readonly FactOf<'hardware'>[],
  { name, host }: Pick<ClusterDevice, 'name' | 'host'>,
): readonly FactOf<'hardware'>[] =>
  all.filter((fact) => fact.place === deviceName(name) && fact.host === host);

/** Whether the cluster's keys are in a device that these facts declare to be hardware. */
export const isInHardware = (facts: readonly Fact[], { device }: HsmCluster): boolean =>
  device !== undefined && declarationsOf(factsOfKind(facts, 'hardware'), device).length > 0;

/** Returns a device of the account on the server's machine that is declared to be hardware, if any. */
export async function findHardware(
  { hsm, declared }: Pick<Sources, 'hsm' | 'declared'>,
  account: string,
  machine: Machine,
): Promise<ClusterDevice | undefined> {
  const { host } = machine;
  const places = factsOfKind(declaredFacts(declared), 'hardware').flatMap((fact) =>
    presentName(machine, fact.host) === host || fact.host === THIS ? fact.place : [],
  );
  if (places.length === 0) return undefined;
  const name = (await hsm.localDevices(account)).find((each) => places.includes(deviceName(each)));
  return name === undefined ? undefined : { name, host, isErased: false };
}

export interface DeviceContext {
  readonly accessPeriods: readonly AccessPeriod[];
  readonly people: People;
  readonly machine: Machine;
  readonly tenant: string;
}

export interface KeyInDevice {
  readonly device: ClusterDevice;
  /** The machine that the device counts as being on. */
  readonly host: string;
  readonly key: string;
  readonly material: string;
}

/**
 * Returns the facts about a key in a token. A party with the PIN needs neither the HSMs nor their users. The
 * PIN counts as guessable unless it is declared strong.
 */
export function deviceFacts(context: DeviceContext, held: KeyInDevice): readonly Fact[] {
  const { device, host, material } = held;
  if (device.isErased) return backupFacts(context, held);
  const [declared] = declarationsOf(context.people.each('hardware'), device);
  const secret = devicePinName(device.name);
  const place = deviceName(device.name);
  const administrators = [context.tenant, ...context.people.of('hsm-administrator')];
  // Everyone who ever had access to the HSMs' machine may know the PIN, because it was in the HSMs' memory.
  const everAtMachine = context.accessPeriods.flatMap(
    (period) => accessToHsmHost(period, [host], context.machine.host).disks,
  );
  const copy: readonly FactWithoutBasis[] = [
    { fact: 'stored', secret: material, place, under: secret },
    { fact: 'passphrase', secret },
  ];
  const isHere = host === context.machine.host;
  const readers = (parties: readonly string[]) =>
    parties.map((party): FactWithoutBasis => ({ fact: 'reader', party, place }));
  return [
    ...(declared === undefined
      ? [
          ...withBasis(
            assumed('the device may be software, with its files on the machine of the HSMs'),
            { fact: 'place', place, kind: 'hsm', host },
            ...copy,
          ),
          ...withBasis(
            assumed('whoever has the files reads them'),
            ...readers([...(isHere ? context.people.serversUser : []), ...administrators]),
          ),
        ]
      : [
          ...useFacts(declared, held),
          ...withBasis(
            assumed('a thief of the machine takes its device too'),
            ...copy,
            ...readers([DISK_ATTACKER]),
          ),
        ]),
    ...backupFacts(context, held),
    ...withBasis(
      assumed('whoever set up the device or entered its PIN still knows it'),
      ...[...administrators, ...new Set(everAtMachine)].map(
        (party): FactWithoutBasis => ({ fact: 'holder', party, secret }),
      ),
    ),
  ];
}

/**
 * Returns the facts for declared hardware: any holder of the PIN can use the key, and no one can export it.
 */
function useFacts({ basis }: FactOf<'hardware'>, { device, host, key, material }: KeyInDevice) {
  const process = deviceName(device.name);
  return [
    ...withBasis(
      basis,
      { fact: 'proc', process, role: DEVICE_ROLE, host, user: process, state: 'run' },
      { fact: 'accepts', process, credential: devicePinName(device.name), key, for: 'use' },
      { fact: 'extractable', process, material, answer: 'no' },
    ),
    ...withBasis(assumed('the device may be on a network'), { fact: 'reachable', process }),
  ];
}

/**
 * Returns the facts for all current and former holders of the hardware's backups. A backup still counts after
 * the declaration of its holder is withdrawn, and after the key is deleted.
 */
const backupFacts = ({ people, accessPeriods }: DeviceContext, { device, material }: KeyInDevice) =>
  [people, ...accessPeriods.map((period) => period.people)]
    .flatMap((each) => declarationsOf(each.each('hardware'), device))
    .flatMap(({ party, basis }) => withBasis(basis, { fact: 'holder', party, secret: material }));
