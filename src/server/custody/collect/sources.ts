/**
 * The interface through which the collectors read the running server. `operator/` implements it. Nothing here
 * changes a key.
 */

import type { AccountId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/scheduling/maybe-promise.ts';
import type { Law } from '../../../custody/laws.ts';
import type { ApprovedAction } from '../../../verify/approvals/actions.ts';
import type { DeclarationsEntry } from '../../platform/audit/views/declarations.ts';
import type { Delivery } from '../../platform/audit/views/deliveries.ts';
import type { KeyOutputs } from '../../platform/audit/views/key-outputs.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { RegisteredMachine } from '../../platform/machines/register.ts';
import type { SignInSettings } from '../../platform/service/platform.ts';
import type { Declared, DeclaredSince, SuppliedIssuer } from '../records/declarations.ts';
import type { KeyHosts } from '../records/key-hosts.ts';
import type { HsmFacts } from './hsms/hsm-facts.ts';

/** The secrets that files of the settings can have, other than the seal. */
export type FileSecret =
  | 'bucket-credentials'
  | 'database-password'
  | 'volume-host-key'
  | 'key-host-key'
  | 'init-material';

export interface Machine {
  readonly host: string;
  /** The user of the operating system that runs the front and the engines. */
  readonly user: string;
  readonly endpoint: string;
  /** Whether clients of other machines can connect. */
  readonly listensBeyondHost: boolean;
  /** The seal, described by its weakest slot. */
  readonly seal: {
    readonly path: string;
    /** Whether the file exists now. It can be removed once the server has started. */
    readonly isThere: boolean;
    readonly inDataFolder: boolean;
    /**
     * Set if this machine uses a key host. `earlierSealSteps` then remove the copies of a seal from this one.
     */
    readonly isOnKeyHost?: true;
    /**
     * The ids of its present slots, without quorums that were never proved. If absent, it counts as a plain
     * file.
     */
    readonly slots?: readonly string[];
    /** Whether the seal needs its share holders, because nothing on the machine opens it. */
    readonly needsQuorum?: boolean;
    /** The present and former slots that a quorum, a device or another service can open. */
    readonly heldSlots?: readonly string[];
    /**
     * The steps that remove old seals and slots from the machine. Set only if those can still be opened
     * unattended.
     */
    readonly earlierSealSteps?: readonly string[];
    /** When its root key was last replaced, in milliseconds since the epoch. */
    readonly rotated?: number;
  };
  /** Ids of the access keys whose secrets are in the data folder's credentials file. */
  readonly accessKeysInFolder: readonly string[];
  /** Whether the recovery folder, with the first account's root access key, may be in the machine. */
  readonly hasRecoveryKey?: boolean;
  /** The other accounts whose root access keys `lockholm init` may have put in that folder. */
  readonly companyAccounts?: readonly string[];
  /** The company's own sign-in, which no step after a theft may remove. */
  readonly signIn?: Pick<SignInSettings, 'signIn' | 'signInClient' | 'signInClaim'>;
  /** The secrets that the present settings use. */
  readonly settingSecrets?: readonly FileSecret[];
  /** The machines of the kinds that every tenant's report may name. Read it with `registerOf`. */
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
 * A backup, which may hold all that the server stored from `created` to `completed`. Times are milliseconds
 * since the epoch.
 */
export interface KnownBackup {
  readonly id: string;
  readonly path: string;
  readonly created: number;
  /** Absent for a lone snapshot. `unknown` stands for the backups whose records a rollback may have lost. */
  readonly kind?: 'repository' | 'unknown' | 'database';
  /**
   * A repository's retention. A state stays for up to a day longer, because whole days are pruned. It is
   * absent if the server no longer writes to the repository, which then never expires.
   */
  readonly days?: number;
  /** Set while damage keeps the repository from being pruned, so that nothing in it expires. */
  readonly isPruningStopped?: true;
  /** The HSM clusters that it has images of, by id, and whether the seal opens any of them. */
  readonly hsmImages?: Readonly<Record<string, boolean>>;
  /**
   * The images of clusters on other machines. `since` is the time of the oldest, and `hostOpens` is about
   * that machine's seal.
   */
  readonly remoteImages?: readonly {
    readonly clusterId: string;
    readonly machine: string;
    readonly target: 'recovery-key' | 'server' | 'folder';
    readonly since: number;
    readonly hostOpens: boolean;
  }[];
  /** For the pulled copy, the parties that have it. The server's user is not among them. */
  readonly holders?: readonly string[];
  /** Undefined for a repository, and if the end was not recorded. */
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
  /** Set if its bucket is known to keep what was pruned. Any other bucket may. */
  readonly keepsVersions?: true;
}

/** A place that can be taken or read without the whole machine, and what lies in it. */
export interface FilesTogether {
  /** The data folder, the bucket of the objects, or `backup:ID`. */
  readonly place: string;
  /** The names of places, `seal` for a copy of the seal that opens alone, and `hsm-files`. */
  readonly has: readonly string[];
}

export interface Credentials {
  readonly account: AccountId;
  readonly accessKeyId: string;
  readonly created: number;
}

export interface Sources {
  readonly rows: Rows;
  /** The tenant who asks. The sources then have nothing of other accounts. Absent for the operator. */
  readonly viewer?: AccountId;
  readonly now: () => number;
  readonly machine: () => Promise<Machine>;
  /** Whether other servers share the store, each with its own clock. */
  readonly isNode?: boolean | undefined;
  readonly declared: readonly Declared[];
  /** Replaces the laws that accounts have declared for themselves, in a question that supposes a set-up. */
  readonly supposedLaws?: readonly Law[];
  /** Returns the history of declarations, oldest first. The last entry is current. */
  readonly declarations: () => Promise<readonly DeclaredSince[]>;
  /** Returns the journal entries that record a change of the declarations. */
  readonly declarationsEntries: () => MaybePromise<readonly DeclarationsEntry[]>;
  /** Returns all completed backups, including deleted ones. */
  readonly backups: () => Promise<readonly KnownBackup[]>;
  readonly filesTogether: () => Promise<readonly FilesTogether[]>;
  /** Returns the ids of the keys in the domain state. */
  readonly domainKeys: () => Promise<readonly number[]>;
  /** Returns when the oldest session key that is still accepted was created. */
  readonly sessionKeysSince: () => number;
  /** Whether the data folder was created with `--dev`. */
  readonly isDevFolder: () => boolean;
  /** Returns the issuers whose keys come from files. Of other accounts' files, a tenant has only the name. */
  readonly suppliedIssuers: () => MaybePromise<readonly SuppliedIssuer[]>;
  /** Returns warnings about the server, which every viewer may read. */
  readonly warnings: () => Promise<readonly string[]>;
  /** Whether rows that were deleted are still to be erased from the store's files. */
  readonly erasurePending: () => Promise<boolean>;
  /** Whether the front has cached a bucket key. `wrapped` is the wrapped key in base64. */
  readonly isBucketKeyOpen: (wrapped: string) => boolean;
  /** Whether the key material with this row id is not used yet, because the backup lacks it. */
  readonly isMaterialWithheld: (rowId: string) => boolean;
  readonly keyOutputs: (keyArn: string) => Promise<KeyOutputs>;
  readonly deliveries: (topic: string) => Promise<readonly Delivery[]>;
  /**
   * Returns when permissions may last have changed. Absent for a tenant, whose graph lacks the other
   * accounts.
   */
  readonly permissionsChangedAt?: () => MaybePromise<number>;
  /** Whether the server is running with `--dev`. */
  readonly checksNoSignatures: () => boolean;
  /** Returns the approved actions that the viewer may see. Without it, they are read from `rows`. */
  readonly approvedActions?: () => Promise<readonly ApprovedAction[]>;
  readonly hsm: HsmFacts;
}
