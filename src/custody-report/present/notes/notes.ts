/**
 * Writes the notes that accompany the custody answers about a subject (a key, bucket, object, volume or HSM
 * cluster).
 *
 * An answer alone can mislead. A "No" may rest on something that the server cannot check, such as who has the
 * original of an imported key. A "Not known" is of little use without its cause. Each note states one such
 * assumption or cause and, if there is one, the command that resolves it.
 *
 * `notesOf` lists every kind of note with the condition under which it appears. Notes are derived from the
 * collected data, and never change an answer. The report's overview repeats the notes that are marked as
 * assumptions.
 */

import { SECRETS_TAG } from '@lockholm/base/aws/secrets-tag';
import { DAY_MS } from '@lockholm/base/clock';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { factsOfKind, isAttacker, TENANT } from '@lockholm/custody-rules/facts';
import {
  BEFORE_KEY_HOST,
  credentialName,
  KEY_HOST_KEY,
  OFF_SITE_BACKUP,
  sseS3Name,
  XKS_PROVIDER,
} from '@lockholm/custody-rules/names';
import { arnOf, type KeyRecord, relatedArns } from '@lockholm/kms';
import {
  type Circumstances,
  type FoundSubject,
  type HsmExport,
  type HsmSharing,
  type KeyHistory,
  type MaterialHistory,
  type SubjectReport,
  soleHolderAdvice,
} from '../../evaluate/results.ts';
import { ASSUMES, assumption, type Note } from '../report/text.ts';
import { KEY_HOST_ASSUMPTIONS, PROTECTS_ONLY_KEYS } from '../words/key-host.ts';
import { premisesAssumptions } from './caveats.ts';
import { noteText } from './collector-notes.ts';
import { deviceNotes } from './device-notes.ts';
import { diskNotes } from './disk-notes.ts';
import { quorumNotes } from './quorum-notes.ts';

/** Returns the notes of a subject's section in the report, and those among them that are assumptions. */
export function subjectNotes(
  found: FoundSubject,
  circumstances: Circumstances,
): Pick<SubjectReport, 'notes' | 'assumptions'> {
  const notes = notesOf(found, circumstances);
  return {
    notes: [...new Set(notes.map((note) => (typeof note === 'string' ? note : note.assumption)))],
    assumptions: [...new Set(notes.flatMap((note) => (typeof note === 'string' ? [] : note.assumption)))],
  };
}

/** Returns the caveats that apply to a subject, as paragraphs for display. */
const notesOf = (found: FoundSubject, collected: Circumstances): readonly Note[] => [
  ...collected.readNotes.map(noteText),
  ...collected.proxyNotes.map(noteText),
  ...(found.kind === 'hsm-cluster'
    ? [
        'These answers cover all keys in the cluster that are not on record as having left its HSMs. Each key that was exported or imported is evaluated separately, together with its copies. What a key has signed stays valid after the access ends.',
        'Among them, a key that was generated as not extractable stays in the HSMs. The owner of any other can export it, with the approvals of a quorum if one is set. To see which is which, as a crypto user: lockholm hsm key list --user NAME',
        'The answers do not cover session keys that applications import, unwrap, derive or create as readable, and may omit those that they wrap: the HSMs keep no complete record of those.',
      ]
    : []),
  ...(found.kind === 'bucket' || found.kind === 'object'
    ? [
        `Object names, sizes and times are not encrypted on the server. A backup hides the names from anyone without the seal or access to the server, unless release 0.10.0 or earlier wrote it to a folder. Headers and metadata are encrypted under ${sseS3Name(found.account)}, whichever key encrypts the content.`,
        ...collected.contentNotes.map(noteText),
      ]
    : []),
  ...found.keys.flatMap(({ record }) =>
    record === undefined ? [] : [...relatedNote(record), ...sharedNote(record, collected)],
  ),
  ...collected.materials.flatMap(({ material, mayHaveUnknownExports, untracedExports }) => [
    ...(material.wasOutside ? [outsideOriginNote(material)] : []),
    ...(mayHaveUnknownExports
      ? [
          `An HSM that had it was removed before it reported which keys had left it, or that record is incomplete after a restore or at a storage or time limit: somebody unknown may have it. ${soleHolderHint(material)}`,
        ]
      : []),
    ...untracedExports.map((untracedExport) => untracedExportNote(untracedExport, material)),
  ]),
  ...(collected.isOriginalWithImporter
    ? [
        assumption(`${ASSUMES} you imported the key, and nobody else has its original.`),
        assumption(`${ASSUMES} the key was imported nowhere else.`),
      ]
    : []),
  ...collected.migrationNotes.map(noteText),
  ...(collected.hasLeftAws
    ? [assumption(`${ASSUMES} the applications no longer run on AWS, which could read what they read.`)]
    : []),
  ...premisesAssumptions(collected.facts.facts).map(assumption),
  ...keyHostNotes(collected),
  ...found.keys.flatMap(externalStoreNotes),
  ...diskNotes(found, collected),
  ...earlierKeyNotes(collected),
  ...backupNotes(found, collected),
  ...(found.kind === 'hsm-cluster' ? quorumNotes(found.name, collected) : []),
  ...deviceNotes(collected),
  ...sharingNotes(collected),
  ...[...new Set(collected.holdings.flatMap(({ cluster }) => (cluster.hasFirstKey ? cluster.id : [])))].map(
    (id) =>
      assumption(
        `${ASSUMES} nobody copied the cluster key of ${id} before its activation, when its host could read it. With a copy, one can impersonate its HSMs and receive passwords. To replace it: lockholm hsm cluster-key replace`,
      ),
  ),
  ...unsavedSecretsNotes(collected).map(assumption),
  ...[
    ...new Set(
      collected.realClusters
        .flatMap(({ ownersClaims }) => ownersClaims)
        .map(
          ({ host, by, time }) =>
            `${ASSUMES} the HSM machine ${host} is the tenant’s, because ${by} added it at ${new Date(time).toISOString()}. Anyone with a credential of that caller could have added their own, and the operator has seen each one that it issued unencrypted, as in a plain join file. Unless you activated or approved the HSMs on that machine yourself, treat their keys as stolen: lockholm machine list`,
        ),
    ),
  ].map(assumption),
  ...(isLockedHere(collected)
    ? [
        'Its HSMs are locked, but a locked software HSM has nothing that its machine lacks: whoever runs the machine can impersonate it at the next unlock, and has the keys from then on. To prevent that, run the HSMs on the tenant’s own machine: docs/kms/on-premises-hsms.md.',
      ]
    : []),
  ...(collected.holdings.some(({ cluster }) => cluster.isRemoteAtLocalAddress)
    ? [
        'The machine of its HSMs is reached at an address of the server’s own machine. Either a tunnel is in use or they are the same machine, so the declaration of who is root there cannot be verified.',
      ]
    : []),
  ...[
    ...new Set(
      collected.holdings.flatMap(({ cluster }) =>
        cluster.members.flatMap(({ id, wasMarkedLost }) => (wasMarkedLost ? id : [])),
      ),
    ),
  ].map(
    (id) =>
      `${id} was marked as lost without an erasure receipt, so it is unknown what its machine still has. It counts as unlocked, with the keys and passwords of its cluster. Only new keys in a new cluster end that.`,
  ),
  ...[...new Set(unreachableClusters(collected))].map(
    (cluster) =>
      `No HSM of ${cluster} can be asked now which keys left it. Unlock one, check the account’s storage limit if it is on your own machine, or add the receipt of an exported key: lockholm custody receipt add FILE`,
  ),
];

function keyHostNotes({ facts: { facts } }: Circumstances): readonly Note[] {
  const stored = factsOfKind(facts, 'stored');
  if (!stored.some(({ secret }) => secret === KEY_HOST_KEY)) return [];
  return [
    ...KEY_HOST_ASSUMPTIONS.map((clause) => assumption(`${ASSUMES} ${clause}.`)),
    assumption(PROTECTS_ONLY_KEYS),
    ...(stored.some(({ place }) => place === BEFORE_KEY_HOST)
      ? [
          'The key host does not protect it: it has key material from a time when the server had the root key.',
        ]
      : []),
  ];
}

/**
 * Returns the notes on a key in an external key store. The server cannot see who runs the proxy or what it
 * allows, so no answer relies on the external key.
 */
function externalStoreNotes({ externalStore: store, record, isSupposed }: KeyHistory): readonly string[] {
  if (store === undefined || isSupposed) return [];
  return [
    `It also needs the external key ${record?.inExternalStore?.xksKeyId} behind ${store.endpoint} (${store.id}). This server never receives that key, and its holder cannot read the data without this server’s key material, which the answers are about.`,
    `The answers count the proxy as serving whoever has that material, because the proxy’s credential is stored beside it, even while the key store is disconnected. Disabling the external key or the credential at the proxy stops new decryptions, which this server cannot verify. It does not take back the data keys and plaintext that the server has seen.`,
  ];
}

const sharingNotes = ({ holdings }: Circumstances): readonly string[] => [
  ...new Set(holdings.flatMap(({ cluster }) => cluster.sharing ?? []).map(sharingNote)),
];

function sharingNote({ account, backupId, role }: HsmSharing): string {
  if (role === 'may restore')
    return `The HSM backup ${backupId} is shared with ${account === '*' ? 'any account' : `account ${account}`}. To withdraw that: aws cloudhsmv2 delete-resource-policy`;
  if (role === 'restored earlier')
    return `Account ${account} created a cluster from the HSM backup ${backupId}, which does not have this key, but has the cluster’s key and users. Replace that key, the unlock code and the passwords.`;
  return role === 'restored'
    ? `Account ${account} created a cluster from the HSM backup ${backupId}. Withdrawing the share, or deleting keys and backups here, does not affect that cluster.`
    : `Its cluster comes from the HSM backup ${backupId} of account ${account}, which keeps its own HSMs, backups and secrets.`;
}

/**
 * Returns the assumption that the HSMs' unlock code and passwords are not saved on a machine. The server
 * cannot see where a user saved them, so the answers rely on its records.
 */
export function unsavedSecretsNotes({ holdings }: Circumstances): readonly string[] {
  const ids = holdings.flatMap(({ cluster: { id, savedSecrets = [] } }) =>
    savedSecrets.some(({ to }) => to === undefined) ? [] : id,
  );
  return [...new Set(ids)].map(
    (id) =>
      `${ASSUMES} the unlock code and passwords of ${id} are not saved on the machine of the server or of the HSMs, as by --unlock-code-file. If they ever were, record it with the cluster’s tag ${SECRETS_TAG}: docs/kms/custom-key-stores.md.`,
  );
}

function relatedNote(key: KeyRecord): readonly string[] {
  const others = relatedArns(key);
  if (others.length === 0) return [];
  return [
    `It is a multi-Region key: what it encrypts can also be decrypted with ${others.join(', ')}. Each has a key policy, grants and a state of its own.`,
  ];
}

function sharedNote(key: KeyRecord, { facts: { facts } }: Circumstances): readonly string[] {
  const arn = arnOf(key);
  const noOthers = [key.account, XKS_PROVIDER].map(credentialName);
  const isOthers = ({ credential }: { readonly credential: string }): boolean =>
    credential.startsWith(credentialName('')) && !noOthers.includes(credential);
  if (!factsOfKind(facts, 'accepts').some((accepts) => accepts.key === arn && isOthers(accepts))) return [];
  return [
    `Another account or an identity provider can use it too, by its key policy, a grant or a role. It counts as an external principal unless it is declared as yours or as a supplier’s. To see through whom: lockholm policy who-can ${readingActions[key.usage]} ${arn}`,
  ];
}

const readingActions: Readonly<Record<KeyRecord['usage'], string>> = {
  ENCRYPT_DECRYPT: 'kms:Decrypt',
  SIGN_VERIFY: 'kms:Sign',
  GENERATE_VERIFY_MAC: 'kms:GenerateMac',
  KEY_AGREEMENT: 'kms:DeriveSharedSecret',
  ENCAPSULATE_DECAPSULATE: 'kms:Decapsulate',
};

/** Whether an HSM is locked or stopped on a machine where a party other than the tenant is root. */
function isLockedHere({ facts: { facts } }: Circumstances): boolean {
  const others = new Set(
    factsOfKind(facts, 'party').flatMap(({ party, kind, owner }) =>
      owner === TENANT || isAttacker(kind) ? [] : [party],
    ),
  );
  const hosts = factsOfKind(facts, 'root').flatMap(({ party, host }) => (others.has(party) ? [host] : []));
  return factsOfKind(facts, 'proc').some(
    ({ role, state, host = '' }) => role === 'hsm' && state !== 'run' && hosts.includes(host),
  );
}

const outsideOriginNote = (material: MaterialHistory): string =>
  material.backend === 'client'
    ? `Clients send the key with each request for such an object. Whoever runs the server can take it then, and read every object under it from then on. The server stores no key, and cannot say who else has it. ${soleHolderHint(material)}`
    : `${originNotes[material.hsmOrigin ?? 'unwrapped'] ?? 'The key was brought into the HSMs: whoever had it before may have it still.'} ${soleHolderHint(material)}`;

const originNotes: Readonly<Record<string, string>> = {
  imported:
    'The key was imported into the HSMs unencrypted: whoever had it before, or runs the machine that sent it, may have it still.',
  derived:
    'The key was derived by ECDH: the peer has it, and so may every user of the private key that derived it.',
  readable:
    'The key was generated as extractable and not sensitive: its owner, and whoever runs its owner’s machine, may have read it.',
};

const soleHolderHint = ({ id }: MaterialHistory): string =>
  `If only one person or company has it, declare that: ${soleHolderAdvice(id)}`;

const untracedExportNote = (
  { hsmId, time, publicKeyHash, isInClear, isTrustedWrap }: HsmExport,
  material: MaterialHistory,
): string =>
  isInClear
    ? `HSM ${hsmId} gave the key to its owner unencrypted at ${new Date(time).toISOString()}: whoever runs the machine that read it may have it. ${soleHolderHint(material)}`
    : `HSM ${hsmId} exported the key at ${new Date(time).toISOString()} under ${
        publicKeyHash === undefined
          ? 'another key of the HSMs'
          : `the public key with SHA-256 ${publicKeyHash}`
      }, and it was not imported into this server: whoever can unwrap it has the key. ${isTrustedWrap ? TRUSTED_WRAP : AS_ITS_BLOB} ${soleHolderHint(material)}`;

const TRUSTED_WRAP =
  'It leaves only under keys that an administrator trusts, and comes back into these HSMs only as their templates say (trusted-wrap). Its own templates do not come back with it.';
const AS_ITS_BLOB =
  'It is as safe as the wrapped copy and the unwrapping key: unless that key never leaves and has an unwrap template that forbids it, a user of that key can unwrap the copy as a readable key of any type, and the receipts of this key do not show that.';

const unreachableClusters = ({ holdings, unreachable }: Circumstances): readonly string[] =>
  holdings.flatMap(({ cluster }) => (cluster.extractable ? (unreachable.get(cluster.id) ?? []) : []));

const VERSIONS_KEPT =
  'The bucket keeps earlier versions, so deleted keys remain there after pruning. Under a lock, they cannot be removed until its retention ends.';
const VERSIONS_UNKNOWN =
  'The server cannot tell whether the bucket keeps earlier versions. With versioning or a lock, deleted keys remain there after pruning.';

/** Returns notes on the deleted data that backups and the database still have, and on rollbacks. */
function backupNotes(
  { kind: subject, keys }: FoundSubject,
  { backups: groups, facts }: Circumstances,
): readonly Note[] {
  return groups
    .flatMap(({ backups }) => backups)
    .flatMap(({ id, kind, created, days, where, keepsVersions }): Note | readonly Note[] => {
      if (id === OFF_SITE_BACKUP) return offSiteBackupNote(created);
      if (kind === 'unknown')
        return [
          `The server was restored to ${toIsoTime(created)}. Later calls and backups are not known, and keys that were destroyed later are back.`,
        ];
      if (kind === 'database') return databaseNotes(keys, created, days);
      if (kind !== 'repository') return [];
      const until = (deleted: number): string => {
        if (where === 'bucket')
          return 'for as long as the bucket’s provider keeps it, which pruning does not decide';
        const due = deleted + ((days ?? 0) + 1) * DAY_MS;
        return days !== undefined && due > Date.parse(facts.at)
          ? `until ${toIsoTime(due)}, if the server keeps pruning it`
          : 'until it is pruned or deleted';
      };
      const notes = keys
        .flatMap(({ materials }) => materials)
        .flatMap((material) => {
          const deleted = material.storagePeriods.at(-1)?.end?.time ?? 0;
          return deleted < created
            ? []
            : [
                `Material ${material.id} was deleted, but is in the backup repository ${id}: recoverable with the seal ${until(deleted)}.`,
              ];
        });
      if (where === 'bucket')
        notes.push(
          `The backup repository ${id} is in a bucket. Its provider gets only ciphertext under the seal, learns sizes and times, and may keep whatever it saw since ${toIsoTime(created)}. ${keepsVersions ? VERSIONS_KEPT : VERSIONS_UNKNOWN}`,
        );
      if (subject === 'bucket' || subject === 'object')
        notes.push(
          `The backup repository ${id} has every object as it was since ${toIsoTime(created)}, also deleted ones and under earlier keys. One that is deleted or re-encrypted now is recoverable with the seal, and its key of that time, ${until(Date.parse(facts.at))}.`,
        );
      return notes;
    });
}

const offSiteBackupNote = (since: number): string =>
  `The off-site backup may have every key and object since ${toIsoTime(since)}, also deleted ones: they are recoverable with the seal. The server cannot see its runs expire, so declare that with lockholm custody declare --off-site-since.`;

/**
 * Returns the notes on PostgreSQL's history. `since` is the start of the history that may still exist, and
 * `days` is the retention period that the operator has declared.
 */
function databaseNotes(keys: FoundSubject['keys'], since: number, days: number | undefined): readonly Note[] {
  const until = (deleted: number): string =>
    days === undefined
      ? 'for as long as that is kept. To say how long, use lockholm custody declare --database-days'
      : `until ${toIsoTime(deleted + days * DAY_MS)}, by the declared retention`;
  return [
    ...keys
      .flatMap(({ materials }) => materials)
      .flatMap(({ id, storagePeriods }) => {
        const deleted = storagePeriods.at(-1)?.end?.time ?? 0;
        return deleted < since
          ? []
          : `Material ${id} was deleted, but is recoverable with the seal from the database’s history, ${until(deleted)}.`;
      }),
    assumption(
      `${ASSUMES} whoever administers the database only reads it. Without the seal they cannot forge a row, and an older or deleted one is refused. But they can undo a revocation by putting back the rows and the audit log together, for all nodes or for one.`,
    ),
  ];
}

/** Names the earlier keys of a bucket or object that still count, and where the copies under them are. */
const earlierKeyNotes = ({ earlierCopies }: Circumstances): readonly string[] =>
  earlierCopies.map(({ key = 'a key that is not on record', isInDataFolder, backups }) => {
    const inBackups = backups.map(({ id, kind }) =>
      kind === 'database' ? 'the database’s history' : `backup ${id}`,
    );
    const places = isInDataFolder ? ['the data folder', ...inBackups] : inBackups;
    return `It also counts as being under ${key}, because an earlier copy may be in ${places.join(', ')}.`;
  });
