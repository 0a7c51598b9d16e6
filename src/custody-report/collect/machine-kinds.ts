/**
 * The table that defines, for the custody report, who can read what on each kind of machine that works with
 * the server: key hosts, HSM hosts and volume hosts. A missing kind would give a false "No", so a new kind in
 * platform/machines/names.ts does not compile until it has a complete entry here.
 *
 * An entry produces facts (the input of the report's rules) only about the machine's processes, storage
 * places and secrets. Other code adds the people and companies that have access to every host in those facts:
 * an assumed root user (custody-rules/defaults.ts), a hosting company (parties/ownership.ts) and an attacker
 * who steals the machine (machines/stolen-machine.ts).
 */

import type { Fact } from '@lockholm/custody-rules/facts';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import type { FileSecret } from '@lockholm/settings/path-facts';
import type { Machine } from '../sources/index.ts';
import { hostsOf, machineTraits, registerOf } from '../sources/index.ts';
import type { Callers } from './callers/callers.ts';
import { hsmFacts } from './hsms/hsm.ts';
import { keyHostAccessFacts, keyHostMachineFacts } from './machines/key-hosts.ts';
import { volumeMachineFacts } from './machines/volume-machines.ts';
import type { MaterialContext } from './secrets/materials.ts';
import { type Disks, dataKeyPeriods, isVolumeKey } from './shared/disks.ts';
import { type ClusterWithMaterial, claimsOf } from './shared/holdings.ts';
import { presentKeyHosts } from './shared/key-hosts.ts';
import type { Related } from './shared/related.ts';

/** The data about the server and the evaluated key or bucket that the facts about machines depend on. */
export interface MachineContext extends MaterialContext {
  readonly now: number;
  readonly related: Related;
  readonly holdings: readonly ClusterWithMaterial[];
  /** The HSM clusters that once had a material, but have neither HSMs nor backups with it now. */
  readonly formerHoldings: readonly ClusterWithMaterial[];
  readonly callers: Callers;
  readonly disks: Disks;
}

/**
 * A pre-shared key that gives access to keys or data. An attacker who stole a copy of the server has it too.
 */
interface PresharedKey {
  /** The secret in the server's file, which secrets/setting-files.ts describes. */
  readonly secret: FileSecret;
  /**
   * Returns the hosts in use whose key may be in a copy of the server that was taken before the time
   * `before`.
   */
  stolenAt(server: Machine, before: number): readonly string[];
  /** The sentences that say why a stolen key must be replaced. */
  readonly why: string;
  /** Returns the steps that replace it. */
  steps(host: string, server: Machine): readonly string[];
}

interface MachineCustody {
  /**
   * Returns the facts about who can read what on these machines. `hosts` has the names of all machines of
   * this kind, if the kind is shown to every tenant.
   */
  facts(context: MachineContext, hosts: readonly string[]): readonly Fact[];
  /** Returns the facts that are computed from all other facts about the evaluated data. */
  dependentFacts(context: MachineContext, facts: readonly Fact[]): readonly Fact[];
  /** The key of the machine's link with the server, or the reason why that key gives no access to data. */
  readonly presharedKey: PresharedKey | { readonly harmless: string };
}

const none = (): readonly Fact[] => [];

const hsmMachine = (kind: 'hsm-host' | 'tenant-hsm-host') =>
  ({
    facts: (context) => clusterFacts(context, kind),
    dependentFacts: none,
    presharedKey: {
      harmless:
        'It lets its holder reach the HSMs, as every thief is assumed to. Logins and backups need other secrets.',
    },
  }) satisfies MachineCustody;

const kinds: Readonly<Record<KindName, MachineCustody>> = {
  'key-host': {
    facts: ({ people, machine }) => keyHostMachineFacts(people, machine),
    dependentFacts(context, facts) {
      const { keys, interchangeable } = context.related;
      return keyHostAccessFacts(context, [...keys, ...interchangeable], facts, context.now);
    },
    presharedKey: {
      secret: 'key-host-key',
      stolenAt: (server) =>
        presentKeyHosts(server).flatMap(({ host, isKeyStolen }) => (isKeyStolen ? host : [])),
      why: 'It was in use when the theft was reported. With it, the thief can have the key host use every key, also a new one.',
      steps: (host, { nodes }) => [
        `On the key host ${host}: lockholm machine revoke-access`,
        nodes
          ? 'For each of its nodes, run lockholm machine code there. On that node, run the command that it prints, and lockholm admin reload.'
          : 'Run lockholm machine code there, and the command that it prints on the server.',
      ],
    },
  },
  'hsm-host': hsmMachine('hsm-host'),
  'tenant-hsm-host': hsmMachine('tenant-hsm-host'),
  'volume-host': {
    facts(context, hosts) {
      const { question } = context.related;
      const { keys } = question;
      if (!context.disks.concern(question)) return [];
      const periods = dataKeyPeriods(question, context.now);
      return hosts.flatMap((host) =>
        volumeMachineFacts(context, host, keys, keys.filter(isVolumeKey), periods),
      );
    },
    dependentFacts: none,
    presharedKey: {
      secret: 'volume-host-key',
      stolenAt: (server, before) =>
        registerOf(server)
          .filter(({ kind, end, keyNewAfter = 0 }) => kind === 'volume-host' && !end && keyNewAfter < before)
          .map(({ id, names }) => names.at(-1) ?? id),
      why: 'It is not known to be newer than the theft. With it, the thief can intercept the data key of every volume that is attached, also a new one.',
      steps: (host) => [
        'Wait until the seal is rotated, and lockholm machine list shows the volume host as connected.',
        `On the volume host ${host}: remove volume-host-key from its data folder, and restart its service.`,
        'For each node, run lockholm machine code there. On that node, run the command that it prints.',
      ],
    },
  },
};

/** Returns the facts about the machines of every kind, split by whether the machine has the root key. */
export function factsOfMachines(context: MachineContext) {
  const register = registerOf(context.machine);
  const part = (hasRootKey: boolean): readonly Fact[] =>
    kindNames
      .filter((kind) => machineTraits[kind].hasRootKey === hasRootKey)
      .flatMap((kind) => kinds[kind].facts(context, hostsOf(register, kind)));
  return { withRootKey: part(true), others: part(false) };
}

/**
 * Returns the dependent facts of every kind. `facts` are all other facts, and MUST include every stored copy
 * of a secret.
 */
export const dependentFactsOfMachines = (context: MachineContext, facts: readonly Fact[]): readonly Fact[] =>
  kindNames.flatMap((kind) => kinds[kind].dependentFacts(context, facts));

/**
 * Returns the pre-shared keys that may be in a copy of the server that was stolen before the time `before`,
 * one for each host.
 */
export const stolenPresharedKeys = (server: Machine, before: number) =>
  kindNames.flatMap((kind) => {
    const key = kinds[kind].presharedKey;
    if ('harmless' in key) return [];
    const { secret, why } = key;
    return key
      .stolenAt(server, before)
      .map((host) => ({ host, secret, why, steps: key.steps(host, server) }));
  });

type HsmLocation = 'server' | 'hsm-host' | 'tenant-hsm-host';

/** Returns the facts about the clusters in one location. Each HSM cluster has exactly one location. */
export const clusterFacts = (context: MachineContext, location: HsmLocation): readonly Fact[] =>
  [...context.holdings, ...context.formerHoldings]
    .filter((holding) => locationOf(holding, context.machine) === location)
    .flatMap((holding) => hsmFacts({ ...context, tenant: context.tenantOf(holding.key.account) }, holding));

/**
 * Returns where a cluster runs. A cluster on several kinds of machine gets the first that fits, and
 * `hsmFacts` still describes all its machines.
 */
function locationOf(holding: ClusterWithMaterial, server: Machine): HsmLocation {
  if (claimsOf(holding).length > 0) return 'tenant-hsm-host';
  return holding.cluster.members.some(({ host }) => host !== server.host) ? 'hsm-host' : 'server';
}
