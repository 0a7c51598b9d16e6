/** The type of the parsed settings. table.ts defines their names, sources and defaults. */

import type { Level } from '../../base/log.ts';
import type { Witness } from '../../verify/log/witnesses.ts';
import type { KindName } from '../platform/machines/names.ts';
import type { ServiceSettings } from '../platform/service/platform.ts';
import type { DeclaredFact } from './facts.ts';
import type { ListenAddress } from './parsers.ts';

export interface Settings extends ServiceSettings {
  /** What `lockholm serve` runs on this machine. */
  readonly as: KindName | 'server';
  /**
   * On a key, HSM or volume host, its settings about the servers that use it. On a server, all members are
   * null.
   */
  readonly servers: ServersSetting;
  /** The URL of a PostgreSQL database, which may contain a password; null for SQLite. */
  readonly store: string | null;
  readonly storePasswordFile: string | null;
  /** The disk space available to the database, in bytes; 0 if that is not known. */
  readonly storeSize: number;
  /** How long a request waits while the database is unavailable, in seconds. */
  readonly storeWait: number;
  /** The number of nodes that this `lockholm serve` runs. */
  readonly nodes: number;
  readonly listen: ListenAddress;
  /** The address of metrics and probes; null if they are disabled. */
  readonly adminListen: ListenAddress | null;
  /**
   * A name that resolves to the `adminListen` of all nodes; null if the nodes do not check each other's
   * health.
   */
  readonly adminPeers: ListenAddress | null;
  /** The console's address. If it is null, the default address is used if it is free. */
  readonly consoleListen: ListenAddress | 'off' | null;
  /** The address for XKS proxy requests; null if the server accepts none. */
  readonly xksListen: ListenAddress | null;
  /**
   * The absolute paths of the XKS listener's certificate and key (PEM). Either both are set, or the API's
   * certificate is used.
   */
  readonly xksTlsCert: string | null;
  readonly xksTlsKey: string | null;
  /** The CA and the name that an XKS client's certificate must have. Both are set, or neither. */
  readonly xksClientCa: string | null;
  readonly xksClientName: string | null;
  /** The address for NBD connections. If it is null, it is derived from `listen`. */
  readonly volumeListen: ListenAddress | null;
  /** The address of the volume host, and the absolute path of a copy of its pre-shared key. */
  readonly volumeHost: ListenAddress | null;
  readonly volumeHostKey: string;
  /** Like `dev`, but also allows listening on addresses that other machines can reach. */
  readonly devOpen: boolean;
  /** Absolute path of a YAML file that lists resources to create at startup, or of a folder of such files. */
  readonly init: string | null;
  /** Absolute path or `s3://` URL of the backup repository. The next four settings apply only to a bucket. */
  readonly backup: string | null;
  readonly backupEndpoint: string | null;
  readonly backupRegion: string | null;
  readonly backupCa: string | null;
  readonly backupCredentials: string | null;
  readonly backupDays: number;
  readonly scrubDays: number;
  /**
   * The bytes that the scrub (the background check for damaged data) may read from each bucket in a month.
   */
  readonly scrubBudget: number;
  /** Absolute path of the only folder below which on-demand backups are written. */
  readonly onDemandBackups: string | null;
  /** Absolute path of the root certificates for attestation documents (PEM); null for AWS's roots. */
  readonly attestationRoots: string | null;
  /** Whether new key material is created while it cannot be backed up. */
  readonly backupOutage: 'refuse' | 'continue';
  /** How long a shutdown waits for the backup, in seconds. */
  readonly backupStopTimeout: number;
  /** How often changed volumes are backed up, in seconds. */
  readonly backupVolumeInterval: number;
  readonly tlsKey: string | null;
  /** Absolute path of the seal. */
  readonly seal: string;
  /** The command that prints the unseal key, as a line for `/bin/sh`. */
  readonly sealCommand: string | null;
  /** The PKCS#11 URI of the key for auto-unseal. */
  readonly sealPkcs11: string | null;
  /** Absolute path of the recovery folder, which has a copy of the seal. The server only lists its files. */
  readonly recoveryFolder: string | null;
  /** The address of the key host; null if the seal and the engines are on this machine. */
  readonly keyHost: ListenAddress | null;
  /** Absolute path of the pre-shared key, on a key host and on its servers. */
  readonly keyHostKey: string;
  /** The addresses and networks from which a key host accepts servers. */
  readonly keyHostAllow: readonly string[];
  /** Whether the kernel confines the API process and the volume host, where it can. */
  readonly sandbox: 'on' | 'off';
  readonly logLevel: Level;
  /** The size at which a new audit log segment starts, in bytes. */
  readonly journalSegmentSize: number;
  /**
   * The audit log space for an account's denied requests, and separately for its unsigned requests, in bytes
   * per day.
   */
  readonly auditBudget: number;
  /** The age at which audit events are deleted. With 0, they are kept forever. */
  readonly auditRetentionDays: number;
  /** The services that cosign the audit log. */
  readonly witnesses: readonly Witness[];
  /**
   * The age at which the domain key, which encrypts all stored keys, is rotated. With 0, it is only rotated
   * manually.
   */
  readonly domainKeyRotationDays: number;
  /** The maximum number of names and values in one JSON request. */
  readonly jsonValues: number;
  /** How long a shutdown waits for running requests, in seconds. */
  readonly drainTimeout: number;
  readonly maxConnections: number;
  readonly maxConnectionsPerAddress: number;
  /** The addresses and networks of proxies whose forwarding headers are trusted. */
  readonly trustedProxies: readonly string[];
  /** The folder for the files of the server's own HSMs; null for the default (keys/hsm-host/home.ts). */
  readonly hsmFiles: string | null;
  /** The address of an HSM host that replaces the server's own HSMs; null if there is none. */
  readonly hsmHost: ListenAddress | null;
  /** Absolute path of a copy of the host's pre-shared key. */
  readonly hsmHostKey: string;
  readonly hsmHosts: readonly HsmHostSetting[];
  /** The operator's declarations for the custody report. */
  readonly facts: readonly DeclaredFact[];
}

/** A machine's settings about the servers that it works for. */
export interface ServersSetting {
  /**
   * The addresses and networks from which the servers may connect. Null allows all addresses. A key host
   * always has a list.
   */
  readonly allow: readonly string[] | null;
  /** A tenant's machine adds itself to the account of this AWS profile. */
  readonly profile: string | null;
  /** The availability zones whose new HSMs are placed on a tenant's machine. Null means all. */
  readonly zones: readonly string[] | null;
  /** The name or IP address by which the servers reach this machine, if not that of `listen`. */
  readonly address: string | null;
}

export interface HsmHostSetting {
  readonly address: ListenAddress;
  /** Absolute path of a copy of the host's pre-shared key. */
  readonly key: string;
  /**
   * The availability zones whose new HSMs are placed on this host. By default, the host gets the zones that
   * no other host names.
   */
  readonly zones?: readonly string[];
  /** The only account that may use it. */
  readonly account?: string;
  /** The address at which other hosts reach it. Default: `address`. */
  readonly peerAddress?: ListenAddress;
}
