/**
 * Defines the remediations: the changes that can improve a custody answer, such as revoking a grant or moving
 * the data to a new key. advice.ts chooses among them.
 *
 * Advice is harmful if a user follows it and does not get the promised answer. So no remediation states its
 * own result. Each has the steps to print, and a model of their effect: permissions to treat as removed
 * (`cuts`), a change to the evaluated key or data (the "subject"), or a change to the facts about the system.
 * simulator.ts applies that model and evaluates the custody rules again. The steps of a remediation MUST
 * achieve everything that its model assumes, and a test MUST run them against a real server. A remediation
 * without such a test has a `guide`, and promises no answer.
 *
 * There are three groups. cuts.ts removes permissions, `remediationsInPlace` keeps the current keys, and
 * `moveTo` re-encrypts the data under a new key.
 */

import { parseStep } from '@lockholm/base/text/next-step';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import { CLEAR, type Fact, factsOfKind } from '@lockholm/custody-rules/facts';
import {
  COMMAND,
  credentialName,
  KEPT_RECOVERY_FOLDER,
  KEY_HOST_KEY,
  RECOVERY_FOLDER,
  SECRETS_FOLDER,
  SESSION_KEY,
  SLOT_HOLDERS,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { COST_OF_QUORUM, MOVE_CREDENTIALS, TAKE_RECOVERY_FOLDER } from '@lockholm/custody-rules/seal-steps';
import { isOnYourMachine } from '@lockholm/custody-rules/set-up-text';
import type { RemovedPermits } from '../../collect/access.ts';
import type { Collected } from '../../collect/index.ts';
import { type Credentials, isInHardware, type Machine, trackedSecrets } from '../../collect/state.ts';
import type { FoundSubject, KeyHistory } from '../../collect/subjects.ts';
import { soleHolderAdvice } from '../model/declare-commands.ts';
import { type Audience, describeOption, hsmPlace } from '../simulate/encryption-option-text.ts';
import { type Option, optionNamed, options } from '../simulate/encryption-options.ts';
import { heldByTenant, NEW_KEY, tenantsIn } from '../simulate/what-if.ts';
import { type BackupSteps, backupSteps } from './backup-steps.ts';
import { ERASURE_PAUSES_WRITES, eraseRows, moveSources } from './earlier-copies.ts';
import type { Shortcut } from './existing-hsms.ts';
import { keyHostRemediation } from './key-host-remediation.ts';
import { deactivate, deactivateRecoveryKeys, revokeSessions } from './off-server-secrets.ts';
import { quorumAdvice } from './quorum-advice.ts';
import {
  keyHostSealRemediation,
  sealRemediation,
  separateFiles,
  withoutStoredSeal,
} from './seal-remediation.ts';
import { removeTlsProxy, turnOnTls } from './tls-remediation.ts';

export interface Remediation {
  readonly what: string;
  /**
   * Sentences about the access or data that the steps take from others, including the owner's own people.
   * They are shown before the steps. The list MUST be empty only if the steps take nothing away.
   */
  readonly impact: readonly string[];
  /** The steps to print. Words in capitals are placeholders for the user to fill in. */
  readonly steps: readonly string[];
  /** The page that explains the change. Set if no test runs the steps, so that no answer is promised. */
  readonly guide?: string | undefined;
  readonly cuts?: RemovedPermits;
  readonly changeSubject?: (found: FoundSubject) => FoundSubject;
  readonly changeFacts?: (facts: readonly Fact[]) => readonly Fact[];
}

export interface Situation {
  readonly found: FoundSubject;
  readonly collected: Collected;
  /** The active access keys of the subject's account. */
  readonly credentials: readonly Credentials[];
  readonly machine: Machine;
  readonly people: People;
  readonly audience: Audience;
}

export const deactivateAccessKeys = (ids: readonly string[]): Remediation => ({
  what: 'deactivate the access keys that give this access',
  impact: [
    'Everyone who uses a deactivated access key loses access, which may include you and your applications.',
  ],
  steps: ids.map(deactivate),
});

const without = (isGone: (fact: Fact) => boolean) => (facts: readonly Fact[]) =>
  facts.filter((fact) => !isGone(fact));

/**
 * Returns the remediations that keep the present keys. The costliest comes first, because advice.ts tries to
 * drop them in this order.
 */
export function remediationsInPlace(situation: Situation, isAgainstSeizure: boolean): readonly Remediation[] {
  const { found, collected, credentials, machine, people } = situation;
  const { facts } = collected.facts;
  const ifExposed = (secret: string, remediation: Remediation): readonly Remediation[] => {
    const isExposure = (fact: Fact) => fact.fact === 'ever' && fact.material === secret;
    return facts.some(isExposure) ? [{ ...remediation, changeFacts: without(isExposure) }] : [];
  };
  // No change to how the server is unsealed stops an attacker who has stolen the pre-shared key of a key
  // host. But a government can seize the key host too.
  const onKeyHost = isAgainstSeizure ? [keyHostSealRemediation] : [];
  const seal = machine.seal.isOnKeyHost
    ? onKeyHost
    : [
        sealRemediation(machine, people, facts, {
          isAgainstSeizure,
          isForOperator: situation.audience.isOperator,
        }),
      ];
  const byOperator = [
    moveCredentials(situation),
    ...disconnectRecoveryFolder(situation),
    ...seal,
    ...separateFiles(facts),
    ...turnOnTls(facts),
    ...removeTlsProxy(facts),
  ];
  const deactivation = deactivateAccessKeys(credentials.map(({ accessKeyId }) => accessKeyId));
  return [
    ...removeCopies(situation),
    ...(situation.audience.needsOperator ? byOperator.map(leaveToOperator) : byOperator),
    ...moveSavedSecrets(situation),
    ...declareSoleHolder(facts),
    ...ifExposed(credentialName(found.account), {
      impact: [...deactivation.impact, ...revokeSessions.impact],
      what: trackedSecrets['access-key-secret'].endedBy,
      steps: [
        sh`lockholm account create-access-key ${found.account} --profile-file CREDENTIALS_FILE`,
        'Use that access key for the remaining steps, and give every application a new one.',
        ...deactivation.steps,
        ...revokeSessions.steps,
      ],
    }),
    ...deactivateRecoveryKeys(situation, found.account, facts),
    ...ifExposed(SESSION_KEY, revokeSessions),
  ];
}

/** Rewords the steps for a tenant, who must ask the operator to perform them. */
export const leaveToOperator = (remedy: Remediation): Remediation => ({
  ...remedy,
  steps: remedy.steps.map((step) =>
    parseStep(step).instruction !== ''
      ? `Ask the operator to ${step.charAt(0).toLowerCase()}${step.slice(1)}`
      : `Ask the operator to run: ${step}`,
  ),
});

const withoutStoredCredentials = without(
  (fact) =>
    fact.fact === 'stored' &&
    fact.under === CLEAR &&
    fact.place !== KEPT_RECOVERY_FOLDER &&
    fact.secret.startsWith(credentialName('')),
);

const moveCredentials = ({ machine }: Situation): Remediation => ({
  what: 'move the credentials file off the machine',
  impact: ['Commands and applications that read the root access key from the moved file lose their access.'],
  steps: [
    ...(machine.accessKeysInFolder.length > 0 ? MOVE_CREDENTIALS : []),
    ...(machine.hasRecoveryKey ? [TAKE_RECOVERY_FOLDER] : []),
  ],
  changeFacts: withoutStoredCredentials,
});

/**
 * The remediation that accompanies a move to the owner's own server, which a government could seize. Its
 * quorum is part of that server's setup, whose steps advice.ts puts first.
 */
export const protectNewServer: Remediation = {
  what: 'protect that server against seizure',
  impact: [COST_OF_QUORUM],
  steps: [
    'Put the new server’s recovery folder in a safe, and keep no access key on that machine: docs/deployment/production-setup.md#4-store-the-recovery-folder.',
  ],
  // Those who can unseal the present server have no share of the new seal.
  changeFacts: (facts) =>
    withoutStoredCredentials(withoutStoredSeal(facts)).filter(
      (fact) => !(fact.fact === 'holder' && fact.party === SLOT_HOLDERS),
    ),
};

/** Returns the remediation after which no single HSM user or administrator can export the key. */
export function requireQuorum({ collected }: Situation): readonly Remediation[] {
  const advice = quorumAdvice(collected);
  const changeSubject = (found: FoundSubject) => ({
    ...found,
    supposed: { ...found.supposed, hasQuorum: true },
  });
  return advice ? [{ ...advice, guide: 'docs/kms/hsm-quorum-authentication.md', changeSubject }] : [];
}

/**
 * Returns the remediation after which root on the server cannot extract new key material. It is offered only
 * to a reader who can configure the server.
 */
export function useKeyHost({ machine, people, audience }: Situation): readonly Remediation[] {
  const advice = keyHostRemediation(machine, people);
  const changeSubject = (found: FoundSubject) => ({
    ...found,
    supposed: { ...found.supposed, hasKeyHost: true },
  });
  return advice.steps.length === 0 || audience.needsOperator ? [] : [{ ...advice, changeSubject }];
}

/** Returns the remediation for the secrets of HSMs in a recovery folder that is still connected. */
function disconnectRecoveryFolder({ machine, collected: { holdings } }: Situation): readonly Remediation[] {
  const hasSecrets = holdings.some(({ cluster }) => cluster.inRecoveryFolderSince !== undefined);
  if (!hasSecrets || !machine.isRecoveryFolderConnected) return [];
  return [
    {
      what: 'take the recovery folder, with the secrets of the HSMs, off the machine',
      impact: [
        'After a restart, the HSMs stay locked until someone brings that folder or a copy of the secrets.',
      ],
      steps: [TAKE_RECOVERY_FOLDER],
      changeFacts: without((fact) => fact.fact === 'stored' && fact.place === RECOVERY_FOLDER),
    },
  ];
}

function moveSavedSecrets({ collected: { holdings } }: Situation): readonly Remediation[] {
  const saved = holdings
    .flatMap(({ cluster }) => cluster.savedSecrets ?? [])
    .filter(({ to }) => to === undefined);
  const commands = saved.flatMap(({ removal }) => removal ?? []);
  if (saved.length === 0 || commands.length < saved.length) return [];
  return [
    {
      what: 'move the secrets of the HSMs off the machine',
      impact: [
        'If every copy of those secrets is lost, the keys in the HSMs are lost at their next restart.',
      ],
      steps: [
        'Keep two copies of the unlock code and the password elsewhere, then erase their file.',
        ...new Set(commands),
      ],
      changeFacts: without(
        (fact) =>
          fact.fact === 'reader' &&
          fact.party === 'attacker-with-disk' &&
          fact.place.startsWith(SECRETS_FOLDER),
      ),
    },
  ];
}

/**
 * Returns the remediation that removes leftover copies: objects under their earlier keys, the deleted sources
 * of a volume or snapshot, and deleted key material.
 */
function removeCopies({ found, collected, audience }: Situation): readonly Remediation[] {
  const { earlier = [] } = found;
  const deleted = factsOfKind(collected.facts.facts, 'destroyed').map(({ secret }) => secret);
  const deletions = deleted.map((id) => {
    const material = found.keys.flatMap(({ materials }) => materials).find((each) => each.id === id);
    return material?.storagePeriods.at(-1)?.end?.time;
  });
  // For each leftover, the last time at which a backup could copy it, or undefined if the leftover is still
  // on the server.
  const times = [...deletions, ...earlier.map(({ lastStored }) => lastStored), ...collected.deletedSources];
  if (times.length === 0) return [];
  const known = times.filter((time) => time !== undefined);
  const inBackups = backupSteps(collected, known.length < times.length ? undefined : Math.max(...known));
  const isOnServer = earlier.some(({ lastStored }) => lastStored === undefined);
  const date = isOnServer ? undefined : inBackups.onlyWaitUntil;
  const keys = found.keys.filter(({ materials }) => materials.every(({ id }) => deleted.includes(id)));
  const isRestored = (fact: Fact) =>
    fact.fact === 'accepts' &&
    [COMMAND, KEY_HOST_KEY].includes(fact.credential) &&
    keys.some(({ nameInFacts }) => nameInFacts === fact.key);
  return [
    {
      what: date ? `wait until ${date}, when the last old backup has expired` : 'remove the earlier copies',
      impact: [
        ...(isOnServer && earlier.some(({ servedBy }) => servedBy) ? [LOSES_KEY] : []),
        ...(isOnServer ? [ERASURE_PAUSES_WRITES] : []),
        ...inBackups.impact,
      ],
      steps: [...(isOnServer ? [...moveSources(found), eraseRows(audience)] : []), ...inBackups.steps],
      guide: guideIfCounted(inBackups),
      changeSubject: (subject) => ({
        ...subject,
        earlier: subject.earlier?.filter(({ isRewrapped }) => isRewrapped) ?? [],
        disk: subject.disk && { ...subject.disk, supposed: 'expired' },
      }),
      changeFacts: without(
        (fact) => isRestored(fact) || (fact.fact === 'stored' && deleted.includes(fact.secret)),
      ),
    },
  ];
}

const LOSES_KEY = 'Everyone who may use only the old key loses access to the data.';

const DELETE_VERSIONS =
  'Delete any older versions, and any objects that it was copied from. Locked ones must wait. Abort unfinished uploads.';

/** Returns a guide in place of a promise, if no step makes the report stop counting a backup. */
const guideIfCounted = ({ isCountedForGood }: BackupSteps): string | undefined =>
  isCountedForGood ? 'docs/operations/backup-and-restore.md#erase-deleted-data-from-backups' : undefined;

function declareSoleHolder(facts: readonly Fact[]): readonly Remediation[] {
  const held = factsOfKind(facts, 'sole').map(({ material }) => material);
  const materials = factsOfKind(facts, 'came').flatMap(({ material, from }) =>
    from === 'outside' && !held.includes(material) ? material : [],
  );
  if (materials.length === 0) return [];
  return [
    {
      what: 'make sure that you have the only copy of the key',
      impact: [],
      steps: materials.map((material) => soleHolderAdvice(material, tenantsIn(facts)[0])),
      changeFacts: heldByTenant(materials),
    },
  ];
}

/**
 * Returns a function that replaces the subject's keys with the `given` key, or else with a new one. The
 * bucket, the parties and their history are unchanged. A volume is evaluated as attached, because it must be
 * attached to be used.
 */
const underNewKey =
  (at: string, option: Option, given: KeyHistory | undefined) =>
  (found: FoundSubject): FoundSubject => {
    const key: KeyHistory = given ?? {
      nameInFacts: NEW_KEY,
      account: found.account,
      isSupposed: true,
      materials: [option.material(found.account, Date.parse(at))],
    };
    const subject = 'key' in found.subject ? { key: key.nameInFacts } : found.subject;
    const willBeAttached = found.disk?.kind === 'volume';
    const disk = found.disk && { ...found.disk, supposed: 'replaced' as const, willBeAttached };
    const { isOnOwnServer, hasKeyHost = false } = found.supposed ?? {};
    const supposed = isOnOwnServer ? { isOnOwnServer } : (option.supposed ?? { hasKeyHost });
    const materials = key.materials.map(({ id }) => id);
    return { ...found, disk, subject, keys: [key], materials, earlier: [], supposed };
  };

const DELETE_DISKS = 'Delete the earlier volumes and snapshots.';

function moveData({ found, collected, audience }: Situation, key = 'NEW_KEY'): readonly string[] {
  if (found.disk)
    return [
      'Copy a snapshot of it under NEW_KEY with aws ec2 copy-snapshot, and create volumes from that copy.',
      DELETE_DISKS,
      ...backupSteps(collected).steps,
    ];
  return [
    found.kind === 'bucket' || found.kind === 'object'
      ? sh`lockholm key rekey ${found.name} --key ${key}`
      : 'Encrypt the data again under NEW_KEY, each bucket with lockholm key rekey.',
    ...moveSources(found),
    eraseRows(audience),
    ...backupSteps(collected).steps,
  ];
}

const COPY_TO_OWN_SERVER = [
  'Copy the data to the new server. Use a newly generated key there, and do not import the same key material again. The new server has its own seal, so check its answer for a stolen server too.',
  'Check that the copy is complete, and repeat the restore drill on the new server. Continue only if the drill passes, and restores a state from after the copy.',
];

const DELETE_ORIGINAL =
  'Delete the data on the old server. That does not take back anything that was already read or copied.';

const ENCRYPT_IN_GUEST =
  'If the volume must stay here, copy its data instead to a new one that the guest encrypts, for example with LUKS. The guest and its key must be on your own premises. Reports cannot see that, and keep this answer.';

const moveToOwnServer = ({ found: { disk }, collected, audience }: Situation): readonly string[] => [
  ...COPY_TO_OWN_SERVER,
  ...(disk?.kind === 'volume' ? [ENCRYPT_IN_GUEST] : []),
  DELETE_ORIGINAL,
  ...(disk ? [DELETE_DISKS] : [DELETE_VERSIONS, ERASURE_PAUSES_WRITES, eraseRows(audience)]),
  ...backupSteps(collected).steps,
];

/**
 * Returns warnings not to create the new key in the same hardware HSM, because the simulation assumes a key
 * outside that HSM.
 */
const avoidDevices = ({ collected: { holdings, facts } }: Situation): readonly string[] =>
  [
    ...new Set(
      holdings.flatMap(({ cluster }) => (isInHardware(facts.facts, cluster) && cluster.device?.name) || []),
    ),
  ].map(
    (name) =>
      `Create no new key in the device ${name}. A backup of the device ${name} keeps the old key, and opens every copy of the data that is still under it.`,
  );

const movesToKey = (key: string) => [`encrypt the data again under ${key}`, `use ${key}`] as const;

/** The descriptions of each encryption option: one for moving existing data, and one for new data. */
const movesFor = (audience: Audience) => ({
  'customer-managed-key': [trackedSecrets['key-material'].endedBy, 'use a new key'] as const,
  'own-hsms': movesToKey(`a key in HSMs on ${hsmPlace(audience)}`),
  'own-server': isOnYourMachine(audience.setUp)
    ? ([`move the data to ${UNAIDED_SERVER}`, `use ${UNAIDED_SERVER}`] as const)
    : ([
        'run Lockholm on your own premises, and move the data there',
        'run Lockholm on your own premises, and store only encrypted objects in the provider’s bucket',
      ] as const),
});

const UNAIDED_SERVER = 'a new server on your own premises, to which no one else has access';

/** The encryption options to which advice can move the data. */
export type MoveOption = keyof ReturnType<typeof movesFor>;

const impactOfMove = (id: MoveOption, { found, collected }: Situation): readonly string[] => [
  id === 'own-server'
    ? 'The move deletes the data here, with its older versions. Everyone who uses it needs access to the new server.'
    : LOSES_KEY,
  ...(found.kind === 'key' && id !== 'own-server'
    ? ['The better answer is that of the new key, so ask about that key afterwards.']
    : []),
  ...(found.disk ? ['The earlier volumes and snapshots are deleted, also for those who share them.'] : []),
  ...(found.disk || id === 'own-server' ? [] : [ERASURE_PAUSES_WRITES]),
  ...backupSteps(collected).impact,
];

/**
 * Returns the remediation that re-encrypts the data with another encryption option. A `shortcut` replaces the
 * steps that set the option up.
 */
export function moveTo(id: MoveOption, situation: Situation, shortcut?: Shortcut): Remediation {
  const { found, audience, collected } = situation;
  const isNew = optionNamed(found.name) !== undefined;
  const copying = id === 'own-server' ? moveToOwnServer(situation) : moveData(situation, shortcut?.keyName);
  const texts = shortcut ? movesToKey(shortcut.place) : movesFor(audience)[id];
  const hasGuest = id === 'own-server' && found.disk?.kind === 'volume';
  const ofBackups = isNew || id === 'own-server' ? undefined : guideIfCounted(backupSteps(collected));
  return {
    what: hasGuest ? 'encrypt in the guest, or move the data to your own server' : texts[isNew ? 1 : 0],
    impact: isNew ? [] : impactOfMove(id, situation),
    steps: [
      ...(shortcut ?? describeOption(id, audience)).steps,
      ...(isNew ? [] : [...avoidDevices(situation), ...copying]),
    ],
    guide: found.disk ? 'docs/storage/ebs-volumes.md#take-a-snapshot-and-change-the-kms-key' : ofBackups,
    changeSubject: underNewKey(collected.facts.at, options[id], shortcut?.key),
  };
}
