/**
 * The changes that custody answers recommend against a stolen server or backup: a seal that needs people or
 * another machine to unseal, and keeping secrets apart from the data and its backups.
 *
 * The seal is the file that protects the root key. Each of its *slots* is one way to unseal it, such as a key
 * file, a remote KMS, or a quorum of people who each hold a share.
 */
import { basename, dirname } from 'node:path';
import { quoteForShell } from '@lockholm/base/text/printable';
import {
  CLEAR,
  type Fact,
  factsOfKind,
  OPERATOR,
  TENANT,
  withNewParties,
} from '@lockholm/custody-rules/facts';
import { DATA_FOLDER, SEAL, SLOT_HOLDERS } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import {
  ADD_QUORUM,
  COST_OF_QUORUM,
  moveOffMachine,
  ROTATE_SEAL,
  TAKE_RECOVERY_FOLDER,
} from '@lockholm/custody-rules/seal-steps';
import { isFromColocatedFiles, isQuorum } from '@lockholm/custody-rules/server-vocabulary';
import { slotHolderFacts } from '../../collect/index.ts';
import { type Machine, machinesOf } from '../../collect/state.ts';

const ON_EVERY_NODE =
  'On several nodes, each change of the seal is a new file for every node: docs/deployment/high-availability.md#change-the-seal.';
const TAKE_DISK = 'Copy the new seal to that disk too, and take the disk out of the machine.';
const LOSES_SLOTS =
  'The removed ways to unseal the server stop working, so check first that another one works.';
const ONLY_WHILE_OFF = 'This protects only a server that is off when it is seized.';
const OR_ANOTHER_MACHINE =
  'To need another machine instead: docs/deployment/seal-and-auto-unseal.md#auto-unseal-with-aws-kms-or-another-kms.';

export const withoutStoredSeal = (facts: readonly Fact[]): readonly Fact[] =>
  facts.filter((fact) => !(fact.fact === 'stored' && fact.secret === SEAL && fact.under === CLEAR));

/** The remediation after which no key host can unseal by itself. */
export const keyHostSealRemediation = {
  what: 'require two people to unseal the key host',
  impact: ['After every reboot of the key host, no account can use its keys until two people unseal it.'],
  steps: [
    'Make a quorum the only slot of the seal on every key host, rotate the seal, and take the earlier seal off those machines.',
  ],
  guide: 'docs/deployment/key-host.md#change-the-seal',
  changeFacts: withoutStoredSeal,
};

/**
 * Returns the remediation after which no machine of the server can unseal by itself. Unsealing through
 * another machine stops a thief, but not a government that can seize that machine too.
 */
export function sealRemediation(
  machine: Machine,
  people: People,
  facts: readonly Fact[],
  { isAgainstSeizure = false, isForOperator = false },
) {
  const seals = machinesOf(machine).map(({ seal }) => seal);
  const slots = [...new Set(seals.flatMap(({ slots: own = ['file'] }) => own))];
  const isRemote =
    !isAgainstSeizure &&
    factsOfKind(facts, 'remote').some(({ secret }) => secret === SEAL) &&
    slots.filter((slot) => slot !== 'file' && !isQuorum(slot)).length === 1;
  // The slots with which a machine can unseal by itself.
  const open = slots.filter((slot) => slot === 'file' || !(isQuorum(slot) || isRemote));
  // If removing those would leave no slot, a quorum must be added first.
  const isAdding = open.length === slots.length;
  const earlier = seals.flatMap(({ earlierSealSteps = [] }) => earlierSealSteps);
  const { path, inDataFolder } = machine.seal;
  // A tenant must not learn the server's paths, and each node has its own.
  const folder = isForOperator && !machine.nodes ? quoteForShell(dirname(path)) : 'SEAL_FOLDER';
  const retired = `${inDataFolder ? 'DATA_FOLDER' : folder}/${quoteForShell(basename(path))}.generation-*`;
  const isRotating = open.length > 0 || earlier.includes(ROTATE_SEAL);
  const changes = [...(isAdding ? ADD_QUORUM : []), ...open.map((slot) => `lockholm seal remove ${slot}`)];
  // With a recovery folder, the commands save the new seal and move the earlier one themselves.
  const isSavedByCommands = isRotating && machine.hasRecoveryFolder && !machine.nodes;
  const removals = earlier.filter((step) => step !== ROTATE_SEAL && step !== TAKE_RECOVERY_FOLDER);
  const steps = [
    ...(isSavedByCommands
      ? withRecoveryFolder([...removals, ...changes, ROTATE_SEAL], earlier.includes(TAKE_RECOVERY_FOLDER))
      : [
          ...changes,
          ...new Set([...earlier, ...(isRotating ? [ROTATE_SEAL, moveOffMachine(retired), TAKE_DISK] : [])]),
        ]),
    ...(isAdding ? declareHolders(people) : []),
    ...(machine.nodes ? [ON_EVERY_NODE] : []),
  ];
  return {
    what: isAdding
      ? 'require two people to unseal the server'
      : 'remove everything from the machine that can unseal the server',
    impact: isAdding
      ? [`${COST_OF_QUORUM} ${isAgainstSeizure ? ONLY_WHILE_OFF : OR_ANOTHER_MACHINE}`]
      : open.length > 0
        ? [LOSES_SLOTS]
        : [],
    steps,
    changeFacts: (before: readonly Fact[]) =>
      withNewParties(withoutStoredSeal(before), shareHolderFacts(before)),
  };
}

const withRecoveryFolder = (steps: readonly string[], isConnected: boolean): readonly string[] =>
  isConnected
    ? [...steps, TAKE_RECOVERY_FOLDER]
    : [
        'Connect the disk of the recovery folder.',
        ...steps,
        'Disconnect that disk, and put it back in its safe.',
      ];

/** Returns the facts about those who get the shares. They work for the owner if the owner runs the server. */
function shareHolderFacts(facts: readonly Fact[]): readonly Fact[] {
  const owner = factsOfKind(facts, 'selfhosted').length > 0 ? TENANT : OPERATOR;
  return slotHolderFacts().map((fact) => (fact.fact === 'party' ? { ...fact, owner } : fact));
}

/**
 * Returns the step that declares a jurisdiction for the people who get the quorum's shares, unless they
 * inherit the operator's. Without a jurisdiction, every government could compel them, which would make other
 * answers worse.
 */
function declareHolders(people: People): readonly string[] {
  const jurisdictions = people.each('jurisdiction');
  return jurisdictions.length > 0 &&
    jurisdictions.every(({ party }) => party !== SLOT_HOLDERS && party !== OPERATOR)
    ? [`lockholm custody declare --jurisdiction ${SLOT_HOLDERS}=YOUR_COUNTRY`]
    : [];
}

/**
 * Returns the remediation that moves secrets out of the folders and disks that they share with the data or a
 * backup.
 */
export function separateFiles(facts: readonly Fact[]) {
  const together = facts.filter(isFromColocatedFiles);
  const hasSeal = together.some(({ fact }) => fact === 'stored');
  const isOnlyBackups = factsOfKind(together, 'stored').every(({ place }) => place !== DATA_FOLDER);
  if (together.length === 0) return [];
  return [
    {
      what:
        hasSeal && isOnlyBackups
          ? 'keep the seal apart from the backup'
          : 'keep secrets apart from the data and the backup',
      impact: [
        'The steps erase the seal and other secrets at their old paths, and all accounts depend on those files. First check that the server starts, and backs up, from the new paths.',
      ],
      steps: [
        'Give the backup a disk or a provider of its own, with no data folder, seal, recovery folder, key or password. Keep those out of the data folder too, and change the settings that name them.',
        'Erase what is left at the old paths. Whoever has a copy from before keeps it.',
      ],
      guide: 'docs/operations/backup-and-restore.md#set-up-backups-without-init',
      changeFacts: (before: readonly Fact[]) => before.filter((fact) => !isFromColocatedFiles(fact)),
    },
  ];
}
