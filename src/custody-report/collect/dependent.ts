/**
 * Step 4 of `Collector.collect`: adds the custody facts (statements about the system, which are the input of
 * the report's rules) that are computed from the facts of the earlier steps. For example, an attacker who
 * steals a machine can read every storage place that those facts put on that machine.
 */

import type { Fact } from '@lockholm/custody-rules/facts';
import type { SubjectContext } from './context.ts';
import { filesTogetherFacts } from './copies/colocated-files.ts';
import { disclosureFacts } from './copies/disclosures.ts';
import { withUntracedImports } from './copies/material-copies.ts';
import { withMigrationSources } from './copies/migrated.ts';
import { objectKeyFacts } from './copies/object-keys.ts';
import { dependentFactsOfMachines, stolenPresharedKeys } from './machine-kinds.ts';
import { stolenPlaceFacts } from './machines/stolen-machine.ts';
import { tlsProxyExposures, tlsProxyFacts } from './machines/tls-proxy.ts';
import { formerFacts } from './parties/former-parties.ts';
import { recoveryFolderFacts } from './secrets/recovery-folder.ts';
import { sessionKeyFacts } from './secrets/secrets.ts';
import { settingFileFacts } from './secrets/setting-files.ts';
import { theftFacts } from './secrets/theft.ts';

/**
 * Returns `facts` with the dependent facts added. The facts about a stolen server come after those about
 * secret files, because they must cover those files too.
 */
export async function withDependentFacts(
  facts: readonly Fact[],
  context: SubjectContext,
): Promise<readonly Fact[]> {
  const { sources, people, machine, callers, related, stolen, disks, secrets, owners, outsiders } = context;
  const { question, keys } = related;
  const { rows } = sources;
  const secretFileFacts = [
    ...settingFileFacts({ people, machine, keys, backups: context.backupGroups, facts }),
    ...dependentFactsOfMachines(context, facts),
  ];
  const stolenMachineFacts = stolenPlaceFacts([...facts, ...secretFileFacts]);
  const colocatedFacts = filesTogetherFacts(context, [...facts, ...secretFileFacts]);
  const recoveryFacts = recoveryFolderFacts(context, [...facts, ...secretFileFacts]);
  const proxyFacts = [
    ...tlsProxyFacts(context, facts),
    ...tlsProxyExposures(context, callers.reach.issued, facts),
  ];
  const accounts = [...owners, ...outsiders];
  const presharedKeys = stolen ? stolenPresharedKeys(machine, stolen.before) : [];
  const objectKeys = objectKeyFacts(question, context, [...facts, ...stolenMachineFacts, ...colocatedFacts]);
  const all = [
    ...(await withUntracedImports(sources, keys, facts)),
    ...secretFileFacts,
    ...stolenMachineFacts,
    ...colocatedFacts,
    ...recoveryFacts,
    ...proxyFacts,
    ...sessionKeyFacts(machine, facts),
    ...objectKeys,
    ...formerFacts(
      context.accessPeriods,
      [...facts, ...proxyFacts, ...objectKeys],
      callers.undeclaredSuppliers,
    ),
    ...(stolen ? await theftFacts(stolen, { rows, presharedKeys, disks, related, secrets, accounts }) : []),
    ...(context.hasDisclosures ? await disclosureFacts(rows, related) : []),
    ...callers.questionFacts(question, facts),
  ];
  return withMigrationSources(all, question);
}
