/**
 * The interface through which the custody report reads the running server: its machine, seal, backups, audit
 * log and HSMs. `operator/custody/` implements it, and tenant/ restricts it to one account. Nothing
 * here changes a key.
 *
 * A declaration is a statement by the operator about something that the server cannot observe, such as who is
 * root on a machine. The seal protects the root key, and each of its slots is one method of unsealing.
 *
 * A source counts a copy or an access if it cannot rule it out. A new member must also be forwarded in
 * ../thread/, and tenant/sources.ts must state what a tenant may see of it. A database table needs no new
 * member, only an entry in tenant/rows.ts.
 */

import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import type { AccountId } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Jurisdiction } from '@lockholm/custody-rules/jurisdictions';
import type { DeclarationsEntry } from '@lockholm/platform/audit/views/declarations';
import type { Delivery } from '@lockholm/platform/audit/views/deliveries';
import type { KeyOutputs } from '@lockholm/platform/audit/views/key-outputs';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import type { SignInSettings } from '@lockholm/platform/service/platform';
import type { FileSecret } from '@lockholm/settings/path-facts';
import type { HsmFacts } from './hsms/hsm-facts.ts';
import type { Declared, DeclaredSince, SuppliedIssuer } from './records/declarations.ts';
import type { KeyHosts } from './records/key-hosts.ts';
import type { Principals } from './records/principals.ts';

/** The machine that the server runs on, and the other machines that it works with. */
export interface Machine {
  readonly host: string;
  /** The names that this machine had before, by which declarations may still refer to it. */
  readonly earlierNames?: readonly string[];
  /** The operating system user that runs the API process and the engines. */
  readonly user: string;
  readonly endpoint: string;
  /** Whether clients of other machines can connect. */
  readonly listensBeyondHost: boolean;
  /** The seal file, and the ways in which it can be unsealed. */
  readonly seal: {
    readonly path: string;
    /** Whether the file exists now. It can be removed once the server has started. */
    readonly isThere: boolean;
    readonly inDataFolder: boolean;
    /**
     * Set if this machine uses a key host. `earlierSealSteps` then remove the copies of a seal from this
     * machine.
     */
    readonly isOnKeyHost?: true;
    /**
     * The IDs of the current slots, except quorums whose shares were never verified. If absent, the seal
     * counts as a plain key file.
     */
    readonly slots?: readonly string[];
    /** Whether unsealing needs the share holders, because nothing on the machine can unseal. */
    readonly needsQuorum?: boolean;
    /** The current and former slots that a quorum, a PKCS#11 token or another service can open. */
    readonly heldSlots?: readonly string[];
    /**
     * The steps that remove old seals and slots from the machine. Set only if those old seals can still
     * unseal automatically.
     */
    readonly earlierSealSteps?: readonly string[];
    /** When the seal's root key was last replaced, in milliseconds since the epoch. */
    readonly rotated?: number;
  };
  /** Ids of the access keys whose secrets are in the data folder's credentials file. */
  readonly accessKeysInFolder: readonly string[];
  /** Whether the server or one of its nodes has a recovery folder, wherever that is now. */
  readonly hasRecoveryFolder?: boolean;
  /** Whether the recovery folder, with the first account's root access key, may still be on the machine. */
  readonly hasRecoveryKey?: boolean;
  /** Whether the recovery folder, with the secrets of any HSM clusters, may still be on the machine. */
  readonly isRecoveryFolderConnected?: boolean;
  /** The other accounts whose root access keys `lockholm init` may have put in that folder. */
  readonly companyAccounts?: readonly string[];
  /** The company's own single sign-on settings. The steps after a theft must not remove them. */
  readonly signIn?: Pick<SignInSettings, 'signIn' | 'signInClient' | 'signInClaim'>;
  /** The company's own account. It may not exist. */
  readonly signInAccount?: AccountId;
  /** Whether `trusted-proxies`, here or on a running node, has an address that may be another machine's. */
  readonly hasRemoteProxy?: boolean;
  /** The secrets that the current configuration uses. */
  readonly settingSecrets?: readonly FileSecret[];
  /** The registered machines that every tenant's report may name. Read them with `registerOf`. */
  readonly registered?: readonly RegisteredMachine[];
  /** Present if the server or one of its nodes uses a key host, or has used one. */
  readonly keyHosts?: KeyHosts;
  /** Present if the data is in PostgreSQL, or has been. */
  readonly nodes?: {
    /**
     * `present` has the hosts that have run a node with the current root key. `ever` has all that have run
     * one.
     */
    readonly present: readonly NodeHost[];
    readonly ever: readonly NodeHost[];
    /** When the first node started, in milliseconds since the epoch. */
    readonly since: number;
    /** Whether other machines can call a running node without TLS. */
    readonly hasPlainHttp: boolean;
  };
}

export type NodeHost = Pick<Machine, 'host' | 'user' | 'seal'>;

/**
 * A backup, which may hold everything that the server stored between `created` and `completed`. Times are
 * milliseconds since the epoch.
 */
export interface KnownBackup {
  readonly id: string;
  readonly path: string;
  readonly created: number;
  /**
   * `repository` is the continuous backup, and `database` is PostgreSQL's own history. The kind is absent for
   * an on-demand backup. `unknown` stands for backups whose records a rollback may have lost.
   */
  readonly kind?: 'repository' | 'unknown' | 'database';
  /**
   * A repository's retention in days. Data stays for up to a day longer, because whole days are pruned.
   * Absent if the server no longer writes to the repository, which then never expires.
   */
  readonly days?: number;
  /** Set while damage keeps the repository from being pruned, so that nothing in it expires. */
  readonly isPruningStopped?: true;
  /**
   * For each HSM cluster whose files are copied into the backup (as "images"), whether the seal decrypts any
   * of those images. The key is the cluster's ID.
   */
  readonly hsmImages?: Readonly<Record<string, boolean>>;
  /**
   * The images that were kept although no HSM could renew them, by cluster ID. `since` is when the image was
   * made, and `until` is the time of the first recovery point without it.
   */
  readonly keptImages?: Readonly<Record<string, { readonly since: number; readonly until?: number }>>;
  /**
   * The images of clusters on other machines. `since` is the time of the oldest. `hostOpens` is true if that
   * machine's seal decrypts them.
   */
  readonly remoteImages?: readonly {
    readonly clusterId: string;
    readonly machine: string;
    readonly target: 'recovery-key' | 'server' | 'folder';
    readonly since: number;
    readonly hostOpens: boolean;
  }[];
  /** For the off-site backup, the people and companies that have it. The server's user is not among them. */
  readonly holders?: readonly string[];
  /** When the backup was finished. Undefined for a repository, and if the end was not recorded. */
  readonly completed: number | undefined;
  readonly domainKeys: readonly number[];
  readonly deleted:
    | { readonly time: number; readonly how: 'removed' | 'declared'; readonly entry: string }
    | undefined;
  /**
   * Where the backup is. `machine` is a folder that the server can open. `moved` is a folder that is no
   * longer at its original path. `bucket` means that it has been in a bucket, whose provider may keep all of
   * it.
   */
  readonly where: 'machine' | 'moved' | 'bucket' | 'database';
  /** Set if the backup's bucket is known to keep pruned data. Other buckets may do so too. */
  readonly keepsVersions?: true;
}

/**
 * A place that can be stolen or read without the rest of the machine, and everything that is stored in it.
 */
export interface FilesTogether {
  /** The data folder, the bucket of the objects, or `backup:ID`. */
  readonly place: string;
  /**
   * The contents: names of other places, `seal` for a copy of the seal that unseals by itself, and
   * `hsm-files`.
   */
  readonly has: readonly string[];
}

/** An access key, without its secret. */
export interface Credentials {
  readonly account: AccountId;
  readonly accessKeyId: string;
  /** The ARN of the key's user, or of the account's root. Absent for the credential of an XKS proxy. */
  readonly principal?: string;
  readonly created: number;
  /** Set if the key may have been created with the recovery folder's access keys, directly or indirectly. */
  readonly isFromRecoveryFolder?: true;
}

export interface Sources {
  readonly rows: Rows;
  /** The tenant who asks. If set, the sources contain no data of other accounts. Absent for the operator. */
  readonly viewer?: AccountId;
  /** MUST be set with `viewer`, whose `rows` lack other accounts' principals. Read it with `principalLookups`. */
  readonly principals?: Principals;
  readonly now: () => number;
  readonly machine: () => Promise<Machine>;
  /** Whether other servers share the database, each with its own clock. */
  readonly isNode?: boolean | undefined;
  readonly declared: readonly Declared[];
  /**
   * The jurisdictions that replace those declared by the accounts, if a question simulates another
   * deployment. `since` is the time of that change, in milliseconds since the epoch.
   */
  readonly supposedJurisdictions?: { readonly all: readonly Jurisdiction[]; readonly since: number };
  /** Returns the history of declarations, oldest first. The last entry is current. */
  readonly declarations: () => Promise<readonly DeclaredSince[]>;
  /** Returns the audit log entries that record a change of the declarations. */
  readonly declarationsEntries: () => MaybePromise<readonly DeclarationsEntry[]>;
  /** Returns all completed backups, including deleted ones. */
  readonly backups: () => Promise<readonly KnownBackup[]>;
  readonly filesTogether: () => Promise<readonly FilesTogether[]>;
  /** Returns the IDs of the domain keys, under which the server encrypts stored key material. */
  readonly domainKeys: () => Promise<readonly number[]>;
  /** Returns when the oldest session key that is still accepted was created. */
  readonly sessionKeysSince: () => number;
  /** Whether the data folder was created with `--dev`. */
  readonly isDevFolder: () => boolean;
  /**
   * Returns the OIDC issuers whose signing keys come from files. For other accounts' files, a tenant gets
   * only the issuer's name.
   */
  readonly suppliedIssuers: () => MaybePromise<readonly SuppliedIssuer[]>;
  /** Returns warnings about the server, which every viewer may read. */
  readonly warnings: () => Promise<readonly string[]>;
  /** Returns warnings about keys that are still needed but about to be lost, of one account or of all. */
  readonly keyWarnings: (account?: AccountId) => Promise<readonly string[]>;
  /** Returns why a KMS key cannot be used now, in a few words. Undefined if it can, or does not exist. */
  readonly unusableReason: (keyArn: string) => Promise<string | undefined>;
  /** Whether rows that were deleted are still to be erased from the database's files. */
  readonly erasurePending: () => Promise<boolean>;
  /** Whether the API process has cached a bucket key. `wrapped` is the wrapped key in base64. */
  readonly isBucketKeyOpen: (wrapped: string) => boolean;
  /** Whether the key material with this row ID is not in use yet, because it has not been backed up. */
  readonly isMaterialWithheld: (rowId: string) => boolean;
  /** Returns how many ciphertexts, data keys and plaintexts a key has returned, from the audit log. */
  readonly keyOutputs: (keyArn: string) => Promise<KeyOutputs>;
  /** Returns who has read or received something, from the audit log. `topic` is usually a resource's ARN. */
  readonly deliveries: (topic: string) => Promise<readonly Delivery[]>;
  /**
   * Returns when permissions may last have changed. Absent for a tenant, whose view lacks the other
   * accounts.
   */
  readonly permissionsChangedAt?: () => MaybePromise<number>;
  /** Whether the server is running with `--dev`. */
  readonly checksNoSignatures: () => boolean;
  /** Returns the approved actions that the viewer may see. Without it, they are read from `rows`. */
  readonly approvedActions?: () => Promise<readonly ApprovedAction[]>;
  readonly hsm: HsmFacts;
}

/**
 * Whether a backup counts as existing. A backup that was declared gone still counts if it is found at its
 * original path, or if it was in a bucket.
 */
export const backupExists = ({ deleted, where }: KnownBackup): boolean =>
  deleted === undefined || (deleted.how === 'declared' && where !== 'moved');

/** Stands for the files of all HSMs on the server's machine. */
export const HSM_FILES = 'hsm-files';

/** Returns the name of the storage place that stands for the secret's file in the facts. */
export const placeOfSecret = (secret: FileSecret): string => `settings-file:${secret}`;
