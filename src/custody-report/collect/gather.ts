/**
 * Step 2 of `Collector.collect`: gathers the facts (statements that the custody rules take as input) that
 * follow directly from the server's state, for one key, bucket or other subject. They describe its machines,
 * people, secrets, API callers, backups and HSMs.
 */

import { recorded, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact } from '@lockholm/custody-rules/facts';
import { EVERY_CREDENTIAL } from './callers/key-use.ts';
import { keyUseFacts, type SubjectContext } from './context.ts';
import { backupFacts, restoringFacts } from './copies/backups.ts';
import { contentProviderFacts } from './copies/content-providers.ts';
import { diskFacts } from './copies/disk-facts.ts';
import { copyFacts } from './copies/material-copies.ts';
import { clusterFacts, factsOfMachines } from './machine-kinds.ts';
import { machineFacts } from './machines/machine.ts';
import { bucketKeyFacts } from './secrets/bucket-keys.ts';
import { credentialFacts, otherAccountFacts } from './secrets/credentials.ts';
import { dataKeyFacts } from './secrets/data-keys.ts';
import { materialFacts } from './secrets/materials.ts';
import { secretFacts } from './secrets/secrets.ts';
import { machinesOf } from './shared/nodes.ts';
import { peopleFacts } from './shared/party-facts.ts';

/**
 * Returns the facts. The order matters where two facts describe the same person, company or process, because
 * lookups take the first. So the operator's declarations come first, then the machines that run the KMS
 * engines, then the server, and then the rest.
 */
export async function gatherFacts(context: SubjectContext): Promise<readonly Fact[]> {
  const { sources, people, machine, callers, related, owners, outsiders, tenants, backupGroups } = context;
  const { question, keys, interchangeable, materials, copies } = related;
  const { subject, bucketKeys = [] } = question;
  const servers = machinesOf(machine);
  const machines = factsOfMachines(context);
  const others = new Set(outsiders.map(({ id }) => id));
  return [
    ...context.declared,
    ...machines.withRootKey,
    ...servers.flatMap((each) => [...peopleFacts(people, each, tenants), ...machineFacts(people, each)]),
    ...contentProviderFacts(context.contentProviders, people, backupGroups),
    ...secretFacts(context, context.secrets),
    ...owners.flatMap((account) => credentialFacts(people, machine, account)),
    ...outsiders.flatMap((account) => otherAccountFacts(people, machine, account)),
    ...[...keys, ...interchangeable].flatMap((key) => [
      ...materialFacts(context, key),
      ...keyUseFacts(context, key, context.accessTo(key) ?? EVERY_CREDENTIAL),
    ]),
    ...bucketKeyFacts(machine, bucketKeys, sources.isBucketKeyOpen),
    ...diskFacts(context, question, backupGroups),
    ...servers.flatMap((each) => [
      ...backupFacts(backupGroups, people, each),
      ...restoringFacts(backupGroups, keys, people, each),
    ]),
    ...clusterFacts(context, 'server'),
    ...machines.others,
    ...('object' in subject ? objectFacts(subject.object, materials) : []),
    ...copyFacts(subject, materials, copies),
    ...dataKeyFacts(context.keyOutputs),
    ...callers.credentialHolderFacts([...owners.map(({ id }) => id), ...others]),
    ...(await callers.receivedFacts(related, others)),
  ];
}

const objectFacts = (object: string, materials: readonly string[]): readonly Fact[] =>
  withBasis(
    recorded('store'),
    ...materials.map((material) => ({ fact: 'object', object, material }) as const),
  );
