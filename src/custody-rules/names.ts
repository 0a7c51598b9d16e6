/**
 * The names by which custody facts (facts.ts) refer to processes, storage places, secrets and parties
 * (people, companies and roles). The operator's declarations use the same names: see
 * docs/internals/custody-model.md, "Names in declarations".
 */

import { OPERATOR, partyKinds } from './facts.ts';

/** The API process. */
export const API_PROCESS = 'api-process';
/** A proxy that terminates TLS in front of the server. It is also that process's role and user. */
export const TLS_PROXY = 'tls-proxy';
/** The kind of party that runs such a proxy. */
export const TLS_ENDPOINT = 'tls-endpoint';
export const ENGINE = 'engine';
/** The process that stores and encrypts EBS volumes. */
export const VOLUME_HOST = 'volume-host';
/** The name of the volume host's process on a machine. `volumesName` names its files. */
export const volumeHostName = (host: string): string => `${VOLUME_HOST}:${host}`;
export const volumesName = (host: string): string => `volumes:${host}`;
/** The data key of a volume or snapshot. The volume host has it in memory while the volume is attached. */
export const VOLUME_KEY = 'volume-key';
/** The content of a volume or snapshot that has no key. */
export const UNENCRYPTED = 'unencrypted-content';
/** The bucket in external object storage that holds the server's objects. */
export const OBJECT_BUCKET = 'object-bucket';
/** The backup ID of the folder `replaced`, in which `lockholm recover` leaves the previous data. */
export const REPLACED_DATA = 'replaced';
/** The backup ID under which reports list the off-site backup. */
export const OFF_SITE_BACKUP = 'off-site';
/** PostgreSQL, with its log, replicas and backups. */
export const DATABASE = 'database';
export const DATA_FOLDER = 'data-folder';
/** The names of the tenant's own machine and HSM cluster in a simulated deployment. */
export const OWN_MACHINE = 'your own machine';
export const OWN_CLUSTER = 'your cluster';
/**
 * The folder in which `lockholm init` leaves the root access keys. It counts until it is moved off the
 * machine.
 */
export const RECOVERY_FOLDER = 'recovery-folder';
/** The same folder in the hands of those who keep the seal, whether or not it is on the machine. */
export const KEPT_RECOVERY_FOLDER = `${RECOVERY_FOLDER}:kept`;
export const SEAL_FILE = 'seal-file';
/** The remote machine that supplies the key for a slot of the seal. A slot is one way to unseal. */
export const SEAL_SERVICE = 'seal-service';
export const SEAL = 'seal';
/** The name of the seal on another machine that runs HSMs. */
export const sealAtName = (host: string): string => `seal:${host}`;
/** The place where the seal of a remote HSM host is stored. */
export const sealPlaceAt = (host: string): string => `${sealAtName(host)} file`;
/** The name of a domain key, an internal key under which the server encrypts stored key material. */
export const domainKeyName = (id: number): string => `domain-key:${id}`;
export const isDomainKey = (secret: string): boolean => secret.startsWith('domain-key:');
/** The role of the process `engine` on a key host. */
export const KEY_HOST = 'key-host';
/** The files of a key host. */
export const keyHostName = (host: string): string => `${KEY_HOST}:${host}`;
/** The pre-shared key of a key host and its servers. */
export const KEY_HOST_KEY = 'key-host-key';
/**
 * The place that stands for anything left on a server from the time before its root key moved to a key host.
 */
export const BEFORE_KEY_HOST = 'before-key-host';
/** The keys from which the secrets of all STS sessions are derived. */
export const SESSION_KEY = 'session-key';
/** The data key of one of the evaluated objects. It decrypts that object without the KMS key. */
export const OBJECT_KEY = 'object-key';
/** The ciphertext of a key material, from the database or a backup. The seal decrypts it. */
export const encryptedCopyName = (material: string): string => `encrypted-copy:${material}`;
/** The command `lockholm`, run as the server's user. */
export const COMMAND = 'command';
/** Any access key of the account that is active. */
export const credentialName = (account: string): string => `credential:${account}`;
/** In a declared jurisdiction, this name stands for the owner of the evaluated data, including its staff. */
export const OWNER = 'owner';
/** The party that stands for all who can unseal with a slot other than a key file. */
export const SLOT_HOLDERS = 'slot-holders';
/** The parties and groups that can be given a jurisdiction without being declared first. */
export const builtInParties: readonly string[] = [OPERATOR, OWNER, ...partyKinds, SLOT_HOLDERS];
/**
 * Returns the names by which a declaration can refer to an account. They all mean the same party. An account
 * name that looks like an ID is omitted, so that it cannot be confused with the account that has this ID.
 */
export const accountAliases = (id: string, name?: string): readonly string[] =>
  name && !/^(?:account )?\d{12}$/.test(name) ? [id, `account ${id}`, name] : [id, `account ${id}`];
/** The kind of party that runs an OpenID Connect issuer. */
export const IDENTITY_PROVIDER = 'identity-provider';
const ISSUER = 'issuer ';
/** Returns the party that stands for an issuer until a company is declared to run it. */
export const issuerParty = (issuer: string): string => ISSUER + issuer;
/** Returns the issuer that such a party stands for, or undefined for any other party. */
export const issuerOfParty = (party: string): string | undefined =>
  party.startsWith(ISSUER) ? party.slice(ISSUER.length) : undefined;
/** Used instead of an account id to mean all callers, including anonymous ones. */
export const ANYBODY = 'anybody';
/** Used instead of an account id to mean every account of the server. */
export const ANY_ACCOUNT = '*';
/** In a tenant's report, stands for each other account that may exist. */
export const HIDDEN_ACCOUNT = 'another account';
/** Used instead of an account id for the callers of XKS proxies. It is also their kind of party. */
export const XKS_PROVIDER = 'xks-provider';
/** The `cause` of an `unproven` fact about a provider that has used a key through an XKS proxy. */
export const XKS_CAUSE = 'xks-use';
/** The `cause` of an `unproven` fact about records that a restore lacks. */
export const RESTORE_CAUSE = 'restore';
/** The `cause` of an `unproven` fact about declarations that a restore may lack. It concerns every question. */
export const UNCONFIRMED_CAUSE = 'unconfirmed';
/** Returns the `party` fact for an external principal that is not declared. */
export const externalParty = (party: string) =>
  ({ fact: 'party', party, kind: party === XKS_PROVIDER ? party : 'other-account', owner: party }) as const;
/**
 * Returns the name of an account's SSE-S3 root key. `root` is the ID of a root key that a seal rotation
 * added, and is omitted for the account's first root key.
 */
export const s3RootName = (account: string, root?: string): string =>
  root === undefined ? `s3-root:${account}` : `s3-root:${account}/${root}`;
/** Keys that clients send with their requests for objects of a bucket. */
export const customerKeysName = (bucket: string): string => `customer-keys:${bucket}`;
/** The name that stands in for the KMS key of a bucket's SSE-C objects, which have none. */
export const sseCName = (bucket: string): string => `sse-c:${bucket}`;
/** The name that stands in for the KMS key of an account's SSE-S3 objects. */
export const sseS3Name = (account: string): string => `sse-s3:${account}`;
export const backupName = (id: string): string => `backup:${id}`;
export const hsmName = (id: string): string => `hsm:${id}`;
/** The name of an HSM's files, derived from the name of its process. */
export const hsmStoreName = (process: string): string => `${process} store`;
export const hsmBackupName = (id: string): string => `hsm-backup:${id}`;
/** The key that encrypts an HSM cluster's files. */
export const storageKeyName = (cluster: string): string => `storage-key:${cluster}`;
/** The code that unlocks an HSM cluster. */
export const unlockName = (cluster: string): string => `unlock:${cluster}`;
/** The prefix of `lockedCopyName`. The name of the secret that decrypts the copy follows it. */
export const LOCKED_COPY = 'locked-copy:';
/** A copy of the files of a cluster's HSMs or backups, from a time when they had the subject's material. */
export const lockedCopyName = (cluster: string): string => LOCKED_COPY + unlockName(cluster);
/**
 * Returns the name of a combined secret: a machine's recovery key together with the secret that decrypts the
 * cluster's backups. Decrypting a backup of the cluster requires both.
 */
export const recoveryKeyName = (cluster: string, host: string): string =>
  `recovery-key:${cluster} on ${host}`;
export const administratorName = (cluster: string): string => `hsm-administrator:${cluster}`;
/**
 * The approvals that are needed to export a key from an HSM cluster that has a quorum. Each administrator has
 * a share.
 */
export const approvalName = (cluster: string): string => `hsm-approval:${cluster}`;
/** The places of a cluster's unlock code and administrator password: their folder, and any copies of it. */
export const SECRETS_FOLDER = 'secrets-folder';
export const SECRETS_COPY = 'secrets-copy';
/**
 * All keys of a cluster outside custom key stores. They share a name because listing them requires a login.
 */
export const clusterKeysName = (cluster: string): string => `hsm-keys:${cluster}`;
export const hsmKeyName = (lineage: string): string => `hsm-key:${lineage}`;
export const cryptoUserName = (cluster: string): string => `crypto-user:${cluster}`;
/** The process role of a PKCS#11 token that is declared to be a hardware HSM. */
export const DEVICE_ROLE = 'device';
/** The name of a PKCS#11 token, as a place or a process. `devicePinName` names its PIN. */
export const deviceName = (device: string): string => `device:${device}`;
export const devicePinName = (device: string): string => `device-pin:${device}`;
export const kmsUserName = (store: string): string => `kmsuser:${store}`;
export const bucketName = (bucket: string): string => `s3://${bucket}`;
export const objectName = (bucket: string, key: string): string => `s3://${bucket}/${key}`;

/**
 * Whether staff obtain the secret by a request that custodians approve. A share of such a secret stands for
 * one approval.
 */
export const isApprovable = (secret: string): boolean =>
  secret === COMMAND || secret.startsWith(credentialName(''));

/** Names the party that stands for what another party had while it was under an earlier jurisdiction. */
export const earlierPartyName = (party: string, jurisdiction: string): string =>
  `${party} (formerly under ${jurisdiction} law)`;

/** The inverse of `earlierPartyName`. Returns undefined for any other name. */
export const presentPartyName = (party: string): string | undefined =>
  /^(.+) \(formerly under \S+ law\)$/.exec(party)?.[1];

/** The hosts, users, processes, places and secrets that exist on a server, under their names in facts. */
export interface Names {
  readonly hosts: readonly string[];
  readonly users: readonly string[];
  readonly processes: readonly string[];
  readonly places: readonly string[];
  readonly secrets: readonly string[];
}
/** The party that has stolen the seal and the data, once the operator has reported that. */
export const PAST_ATTACKER = 'attacker-with-stolen-copy';
/** AWS as the source of a migration. It is also its kind of party. */
export const FORMER_AWS = 'former-aws-provider';
/** The kind of party of any other source of a migration. */
export const FORMER_PROVIDER = 'former-provider';

/** The `cause` of an `unproven` fact about the source of a migration. */
export const MIGRATION_CAUSE = 'migration';

/**
 * In a declaration, this host name means the server's machine. In a high-availability cluster, it means every
 * node's host.
 */
export const THIS = 'this';
