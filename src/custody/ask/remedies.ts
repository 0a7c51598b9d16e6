/** The table of remedies: the steps of each, and what they change. advice.ts chooses among them. */

import { quoteForShell } from '../../core/printable.ts';
import { assumed, withBasis } from '../basis.ts';
import type { Cuts, Permit } from '../collect/access-path.ts';
import type { Collected } from '../collect/collector.ts';
import type { KeyHistory } from '../collect/key-history.ts';
import {
  COMMAND,
  credentialName,
  FRONT,
  kmsUserName,
  SECRETS_FOLDER,
  SESSION_KEY,
  unlockName,
} from '../collect/names.ts';
import type { Credentials, Machine } from '../collect/sources.ts';
import { CLEAR, type Fact, factsOfKind, TENANT } from '../facts.ts';
import { trackedSecrets } from '../inventory.ts';
import type { FoundSubject } from '../report/found-subject.ts';
import { NEW_KEY, NEW_MATERIAL, NEW_STORE, newClusters, newMaterial } from '../what-if.ts';
import { isOpenSeal, keepSealOffDisk } from './seal-remedy.ts';

export interface Remedy {
  readonly what: string;
  /** Words in capitals are for the reader to fill in. */
  readonly steps: readonly string[];
  readonly cuts?: Cuts;
  readonly changeSubject?: (found: FoundSubject) => FoundSubject;
  readonly changeFacts?: (facts: readonly Fact[]) => readonly Fact[];
}

export interface Situation {
  readonly found: FoundSubject;
  readonly collected: Collected;
  /** The active access keys of the subject's account. */
  readonly credentials: readonly Credentials[];
  readonly machine: Machine;
  /** Whether a tenant asks, who cannot work on the server's machine. */
  readonly isForTenant: boolean;
}

const supposed = assumed('the remedy that is tried');
const REVOKE_SESSIONS = 'lockholm domain revoke-sessions --yes';

/** Tenants choose names and Sids, so every value in a command is quoted. */
const sh = (text: TemplateStringsArray, ...values: readonly (string | readonly string[])[]): string =>
  String.raw(text, ...values.map((value) => [value].flat().map(quoteForShell).join(' ')));

const without = (isGone: (fact: Fact) => boolean) => (facts: readonly Fact[]) =>
  facts.filter((fact) => !isGone(fact));

/** Whether the owner of the account can remove the permit. A bucket's ARN has no account. */
export const isCuttable = ({ kind, on }: Permit, account: string): boolean =>
  kind !== 'identity policy' &&
  (kind === 'bucket policy' || kind === 'sharing' || on.split(':')[4] === account);

/** Returns the remedy that removes permits of one kind from one resource. */
export function cutRemedy(cuts: Cuts): readonly Remedy[] {
  if (cuts[0] === undefined) return [];
  const { kind, on } = cuts[0];
  const ids = cuts.map(({ id }) => id);
  const region = on.split(':')[3] ?? '';
  if (kind === 'session')
    return [{ what: trackedSecrets['session-key'].endedBy, steps: [REVOKE_SESSIONS], cuts }];
  if (kind === 'access key') return [{ what: 'deactivate its access key', steps: ids.map(deactivate), cuts }];
  if (kind === 'sharing') {
    const change = sh`--snapshot-id ${on.slice(on.indexOf('/') + 1)} --attribute createVolumePermission --operation-type remove --user-ids ${ids}`;
    return [
      {
        what: 'stop sharing the snapshot',
        steps: [`${sh`aws ec2 modify-snapshot-attribute --region ${region}`} ${change}`],
        cuts,
      },
    ];
  }
  if (kind === 'grant')
    return [
      {
        what: 'revoke the grant',
        steps: ids.map((id) => sh`aws kms revoke-grant --region ${region} --key-id ${on} --grant-id ${id}`),
        cuts,
      },
    ];
  const names = ids.some((id) => id.startsWith('-')) ? ['--', ...ids] : ids;
  return [
    {
      what: `remove statement ${ids.join(', ')} from the ${kind}`,
      steps: [sh`lockholm policy remove-statement ${on} ${names}`],
      cuts,
    },
  ];
}

const deactivate = (id: string): string => sh`lockholm access-key deactivate ${id}`;

/** Returns the remedies that keep the present keys. The costliest is first, because unneeded ones are dropped in order. */
export function remediesInPlace(situation: Situation): readonly Remedy[] {
  const { found, collected, credentials } = situation;
  const { facts } = collected.facts;
  const ifExposed = (secret: string, what: string, steps: readonly string[]): readonly Remedy[] => {
    const isExposure = (fact: Fact) => fact.fact === 'ever' && fact.material === secret;
    return facts.some(isExposure) ? [{ what, steps, changeFacts: without(isExposure) }] : [];
  };
  const byOperator = [...onTheMachine, keepSealOffDisk(situation.machine)];
  const machine = situation.isForTenant ? byOperator.map(leaveToOperator) : byOperator;
  return [
    ...machine.slice(0, 2),
    ...detachVolumes(situation),
    ...disconnectStores(situation),
    ...removeCopies(situation),
    ...machine.slice(2),
    ...moveSavedSecrets(situation),
    ...declareSoleHolder(facts),
    ...ifExposed(credentialName(found.account), trackedSecrets['access-key-secret'].endedBy, [
      sh`lockholm account create-access-key ${found.account} --profile-file CREDENTIALS_FILE`,
      'Give every application a new access key.',
      ...credentials.map(({ accessKeyId }) => deactivate(accessKeyId)),
    ]),
    ...ifExposed(SESSION_KEY, trackedSecrets['session-key'].endedBy, [REVOKE_SESSIONS]),
  ];
}

const leaveToOperator = (remedy: Remedy): Remedy => ({
  ...remedy,
  steps: remedy.steps.map((step) =>
    /^[A-Z]/.test(step)
      ? `Ask the operator to ${step.charAt(0).toLowerCase()}${step.slice(1)}`
      : `Ask the operator to run: ${step}`,
  ),
});

const onTheMachine: readonly Remedy[] = [
  {
    what: 'rent a machine whose memory its provider cannot read',
    steps: ['Move the server to a confidential virtual machine, and declare the fact sealedmem for it.'],
    changeFacts: (facts) => [
      ...facts,
      ...factsOfKind(facts, 'provider').flatMap(({ host }) =>
        withBasis(supposed, { fact: 'sealedmem', host }),
      ),
    ],
  },
  {
    what: 'let no new software start without your consent',
    steps: ['Pin the release, and declare the fact chooses with the mode tenant.'],
    // Root can replace the program whatever is agreed.
    changeFacts: (facts) =>
      facts.map((fact) =>
        fact.fact === 'chooses' && fact.basis.basis !== 'enforced' ? { ...fact, mode: 'tenant' } : fact,
      ),
  },
  {
    what: 'move the credentials file out of the data folder',
    steps: ['mv DATA_FOLDER/credentials REMOVABLE_DISK/'],
    changeFacts: without(
      (fact) => fact.fact === 'stored' && fact.under === CLEAR && fact.secret.startsWith(credentialName('')),
    ),
  },
  {
    what: 'take the seal out of the machine after each start',
    steps: [
      'Move the seal to a removable disk, restart the server with --seal and its path, and remove the disk.',
      'lockholm custody declare --seal KEEPER',
      'lockholm reload',
    ],
    changeFacts: without(isOpenSeal),
  },
];

function moveSavedSecrets({ collected: { holdings } }: Situation): readonly Remedy[] {
  const saved = holdings
    .flatMap(({ cluster }) => cluster.savedSecrets ?? [])
    .filter(({ to }) => to === undefined);
  const commands = saved.flatMap(({ removal }) => removal ?? []);
  if (saved.length === 0 || commands.length < saved.length) return [];
  return [
    {
      what: 'move the secrets of the HSMs off the machine',
      steps: [
        'Keep two copies of the unlock code and the password elsewhere, then erase their files (by default in ~/lockholm-secrets).',
        ...new Set(commands),
      ],
      changeFacts: without(
        (fact) =>
          fact.fact === 'reader' && fact.party === 'thief-of-disk' && fact.place.startsWith(SECRETS_FOLDER),
      ),
    },
  ];
}

function detachVolumes({ found: { disk }, collected }: Situation): readonly Remedy[] {
  const steps = collected.relatives
    .filter(({ attachment, account }) => attachment && account === disk?.account)
    .map(({ region, id }) => sh`aws ec2 detach-volume --region ${region} --volume-id ${id}`);
  if (disk === undefined || steps.length === 0) return [];
  return [
    {
      what: 'detach the volume',
      steps,
      changeSubject: (found) => ({ ...found, disk: { ...disk, supposed: 'detached' } }),
    },
  ];
}

/** Removes what a connected key store accepts for its keys. A backup can still be restored. */
const withoutStore = (id: string, keys: readonly string[]) =>
  without((fact) => {
    if (fact.fact !== 'accepts' && fact.fact !== 'passes') return false;
    const isThroughFront = fact.process === FRONT && keys.includes(fact.key);
    if (fact.fact === 'passes') return isThroughFront;
    return (
      fact.credential === kmsUserName(id) || (isThroughFront && !fact.credential.startsWith(unlockName('')))
    );
  });

function disconnectStores({ collected: { holdings } }: Situation): readonly Remedy[] {
  const connected = holdings.filter(({ cluster }) => cluster.store?.isConnected);
  return [...Map.groupBy(connected, ({ cluster }) => cluster.store?.id ?? '')].map(([id, held]) => {
    const keys = held.map(({ key }) => key.nameInFacts);
    const region = held[0]?.key.name?.region ?? '';
    return {
      what: trackedSecrets['store-credential'].endedBy,
      steps: [sh`aws kms disconnect-custom-key-store --region ${region} --custom-key-store-id ${id}`],
      changeFacts: withoutStore(id, keys),
    };
  });
}

/** Removes the copies of objects under their earlier keys, and those of deleted key material. */
function removeCopies({ found, collected }: Situation): readonly Remedy[] {
  const deleted = factsOfKind(collected.facts.facts, 'destroyed').map(({ secret }) => secret);
  if (deleted.length === 0 && !found.earlier?.length) return [];
  const keys = found.keys.filter(({ materials }) => materials.every(({ id }) => deleted.includes(id)));
  const isRestored = (fact: Fact) =>
    fact.fact === 'accepts' &&
    fact.credential === COMMAND &&
    keys.some(({ nameInFacts }) => nameInFacts === fact.key);
  return [
    {
      what: 'remove the earlier copies',
      steps: [...(found.earlier?.length ? ERASE_OBJECTS : []), ...replaceBackups(collected)],
      changeSubject: (subject) => ({
        ...subject,
        earlier: subject.earlier?.filter(({ isRewrapped }) => isRewrapped) ?? [],
      }),
      changeFacts: without(
        (fact) => isRestored(fact) || (fact.fact === 'stored' && deleted.includes(fact.secret)),
      ),
    },
  ];
}

const ERASE_OBJECTS = [
  'Delete any older versions, and any objects that it was copied from. Locked ones must wait. Abort unfinished uploads.',
  'lockholm storage erase',
];

const ERASE_BUCKET = [
  'lockholm seal rotate',
  'The provider of a backup in a bucket may keep what was pruned. Once there is a new snapshot, destroy every copy of the earlier seals. Reports cannot check that, and keep counting the backup.',
];

const OUTLAST_HISTORY =
  'Declare the fact retention for the database, and wait until its history of that time has expired.';

/** A new backup comes first, so that the data is never without one. */
function replaceBackups({ backups: groups }: Collected): readonly string[] {
  const all = groups.flatMap((group) => group.backups);
  const backups = all.filter(({ kind }) => kind !== 'database');
  const history = backups.length < all.length ? [OUTLAST_HISTORY] : [];
  const lone = backups.filter(({ kind }) => kind !== 'repository');
  if (backups.length === 0) return history;
  return [
    ...history,
    lone.length < backups.length ? 'lockholm backup prune --now' : 'lockholm backup create NEW_FOLDER',
    ...lone.flatMap(({ id, where }) =>
      where === 'moved'
        ? [`Destroy every copy of backup ${id}.`, sh`lockholm backup delete ${id} --gone`]
        : sh`lockholm backup delete ${id} --yes`,
    ),
    ...(backups.some(({ where }) => where === 'bucket') ? ERASE_BUCKET : []),
  ];
}

const tenantsIn = (facts: readonly Fact[]): readonly string[] =>
  factsOfKind(facts, 'party').flatMap(({ party, kind, owner }) =>
    kind === 'tenant' && owner === TENANT ? party : [],
  );

const heldByTenant = (materials: readonly string[]) => (facts: readonly Fact[]) => [
  ...facts,
  ...tenantsIn(facts).flatMap((party) =>
    materials.flatMap((material) => withBasis(supposed, { fact: 'sole', party, material })),
  ),
];

function declareSoleHolder(facts: readonly Fact[]): readonly Remedy[] {
  const materials = factsOfKind(facts, 'came').flatMap(({ material, from }) =>
    from === 'outside' ? material : [],
  );
  if (materials.length === 0) return [];
  const steps = materials.map(
    (material) =>
      `If that is so, declare the fact sole with the party ${tenantsIn(facts)[0]} and the material ${material}.`,
  );
  return [
    {
      what: 'make sure that you have the only copy of the key',
      steps: [...steps, 'lockholm reload'],
      changeFacts: heldByTenant(materials),
    },
  ];
}

/** Replaces the subject's keys by one that is created now. Its bucket, the parties and their past stay as they are. */
const underNewKey =
  (at: string, cluster?: typeof newClusters.own) =>
  (found: FoundSubject): FoundSubject => {
    const key: KeyHistory = {
      nameInFacts: NEW_KEY,
      account: found.account,
      materials: [newMaterial(found.account, Date.parse(at), cluster)],
    };
    const subject = 'key' in found.subject ? { key: key.nameInFacts } : found.subject;
    const disk = found.disk && { ...found.disk, supposed: 'replaced' as const };
    return { ...found, disk, subject, keys: [key], materials: [NEW_MATERIAL], earlier: [] };
  };

const moveData = ({ found: { kind, name, disk }, collected }: Situation): readonly string[] =>
  disk
    ? [
        'Copy a snapshot of it under NEW_KEY with aws ec2 copy-snapshot, and create volumes from that copy. Attach them only while they are needed.',
        'Delete the earlier volumes and snapshots.',
        ...replaceBackups(collected),
      ]
    : [
        kind === 'bucket' || kind === 'object'
          ? sh`lockholm rekey ${kind === 'object' ? [name, '--exact'] : name} --key NEW_KEY`
          : 'Encrypt the data again under NEW_KEY, each bucket with lockholm rekey.',
        ...ERASE_OBJECTS,
        ...replaceBackups(collected),
      ];

export const newKeyHere = (situation: Situation): Remedy => ({
  what: trackedSecrets['key-material'].endedBy,
  steps: ['lockholm key create NEW_KEY', ...moveData(situation)],
  changeSubject: underNewKey(situation.collected.facts.at),
});

/** Puts the HSMs' administrator and users under the tenant's laws, unless theirs are declared. */
function withHsmUsersAtHome(facts: readonly Fact[]): readonly Fact[] {
  const laws = factsOfKind(facts, 'law');
  const home = laws.filter(({ party }) => tenantsIn(facts).includes(party));
  const added = factsOfKind(facts, 'party')
    .filter(({ kind }) => kind === 'hsm-administrator' || kind === 'crypto-user')
    .filter(({ party }) => !laws.some((declared) => declared.party === party))
    .flatMap(({ party }) => home.flatMap(({ law }) => withBasis(supposed, { fact: 'law', party, law })));
  return [...facts, ...added];
}

export const newKeyInOwnHsms = (situation: Situation): Remedy => ({
  what: 'encrypt under a new key in HSMs on a machine of your own, and disconnect them when nobody needs the data',
  steps: [
    'Run lockholm hsm-host on your machine, and declare that it is yours: docs/use/hsms-on-your-machine.md. Create the key store from there. Choose an HSM administrator and users who are under no other law than you, and declare their jurisdiction.',
    'lockholm key-store create NEW_STORE',
    'Move its secrets off that machine, and record that with the command that it prints.',
    'lockholm key create NEW_KEY --key-store NEW_STORE',
    ...moveData(situation),
    'lockholm key-store disconnect NEW_STORE',
  ],
  changeSubject: underNewKey(situation.collected.facts.at, newClusters.own),
  changeFacts: (facts) => withHsmUsersAtHome(withoutStore(NEW_STORE, [NEW_KEY])(facts)),
});
