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
  /** The entry of the kind `server` in `machines`. Its members are null on a server. */
  readonly servers: ServersSetting;
  /** The URL of a PostgreSQL database, which may contain a password; null for SQLite. */
  readonly store: string | null;
  readonly storePasswordFile: string | null;
  /** The disk space available to the database, in bytes; 0 if that is not known. */
  readonly storeSize: number;
  /** In seconds. */
  readonly storeWait: number;
  /** The number of nodes that this `lockholm serve` runs. */
  readonly nodes: number;
  readonly listen: ListenAddress;
  /** The address of metrics and probes; null if they are off. */
  readonly adminListen: ListenAddress | null;
  /** A name that resolves to the `adminListen` of all nodes; null if they do not ask each other. */
  readonly adminPeers: ListenAddress | null;
  /** Null: the default address, if it is free. */
  readonly consoleListen: ListenAddress | 'off' | null;
  /** Null: no XKS proxy is served. */
  readonly xksListen: ListenAddress | null;
  /** Absolute paths of PEM files; both or neither. Null: the certificate of the API. */
  readonly xksTlsCert: string | null;
  readonly xksTlsKey: string | null;
  /** Both or neither. */
  readonly xksClientCa: string | null;
  readonly xksClientName: string | null;
  /** Null: derived from `listen`. */
  readonly volumeListen: ListenAddress | null;
  /** The address of the volume host, and the absolute path of a copy of its pre-shared key. */
  readonly volumeHost: ListenAddress | null;
  readonly volumeHostKey: string;
  /** Like `dev`, but also allows listening on addresses that other machines can reach. */
  readonly devOpen: boolean;
  /** Absolute path of an init file, or of a folder of them. */
  readonly init: string | null;
  /** Absolute path or `s3://` URL of the backup repository. See BucketSettings for the next four. */
  readonly backup: string | null;
  readonly backupEndpoint: string | null;
  readonly backupRegion: string | null;
  readonly backupCa: string | null;
  readonly backupCredentials: string | null;
  readonly backupDays: number;
  readonly scrubDays: number;
  /** The bytes that the scrub may read from each bucket in a month. */
  readonly scrubBudget: number;
  /** Absolute path of the only folder below which on-demand backups are written. */
  readonly onDemandBackups: string | null;
  /** Absolute path of certificates in PEM; null: AWS's. */
  readonly attestationRoots: string | null;
  /** Whether new key material is created while it cannot be backed up. */
  readonly backupOutage: 'refuse' | 'continue';
  /** These two are in seconds. */
  readonly backupStopTimeout: number;
  readonly backupVolumeInterval: number;
  readonly tlsKey: string | null;
  /** Absolute path of the seal. */
  readonly seal: string;
  /** A line for `/bin/sh`. */
  readonly sealCommand: string | null;
  /** A PKCS#11 URI. */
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
  /** Bytes. */
  readonly journalSegmentSize: number;
  /** Bytes a day, for each budget of an account (server/platform/api/journal-budget.ts). */
  readonly auditBudget: number;
  /** 0: events are kept forever. */
  readonly auditRetentionDays: number;
  readonly witnesses: readonly Witness[];
  /** 0: the domain key is only rotated manually. */
  readonly domainKeyRotationDays: number;
  readonly jsonValues: number;
  /** Seconds. */
  readonly drainTimeout: number;
  readonly maxConnections: number;
  readonly maxConnectionsPerAddress: number;
  /** The addresses and networks of proxies whose forwarding headers are trusted. */
  readonly trustedProxies: readonly string[];
  /** Null selects the default: see keys/hsm-host/home.ts. */
  readonly hsmFiles: string | null;
  /** The address of an HSM host that replaces the server's own HSMs; null if there is none. */
  readonly hsmHost: ListenAddress | null;
  /** Absolute path of a copy of the host's pre-shared key. */
  readonly hsmHostKey: string;
  readonly hsmHosts: readonly HsmHostSetting[];
  readonly facts: readonly DeclaredFact[];
}

/** A machine's settings about the servers that it works for. */
export interface ServersSetting {
  /** The addresses and networks from which they may connect. Null allows all; a key host has a list. */
  readonly allow: readonly string[] | null;
  /** A tenant's machine adds itself to the account of this AWS profile. */
  readonly profile: string | null;
  /** The availability zones whose new HSMs are placed on a tenant's machine. Null means all. */
  readonly zones: readonly string[] | null;
  /** The name or IP address by which they reach this machine, if not that of `listen`. */
  readonly address: string | null;
}

export interface HsmHostSetting {
  readonly address: ListenAddress;
  /** Absolute path of a copy of the host's pre-shared key. */
  readonly key: string;
  /**
   * The availability zones whose new HSMs are placed on this host. Default: those that no other host names.
   */
  readonly zones?: readonly string[];
  /** The only account that may use it. */
  readonly account?: string;
  /** The address at which other hosts reach it. Default: `address`. */
  readonly peerAddress?: ListenAddress;
}
