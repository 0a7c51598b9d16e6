/** The type of the parsed settings. The table in settings.ts defines their names, sources and defaults. */
import type { Region } from '../../core/ids.ts';
import type { Level } from '../../core/log.ts';
import type { DeclaredFact } from './facts.ts';
import type { ListenAddress } from './parsers.ts';

export interface Settings {
  /** Absolute, or `:memory:`. */
  readonly data: string;
  readonly listen: ListenAddress;
  /** Every access key and signature is accepted. */
  readonly dev: boolean;
  /** Like `dev`, but also allows listening on addresses that other machines can reach. */
  readonly devOpen: boolean;
  /** Absolute path of an init file, or of a folder of them. */
  readonly init: string | null;
  /** In lower case. */
  readonly s3Domain: string | null;
  /** With `http`, SSE-C keys are also accepted over plain HTTP. */
  readonly s3CustomerKeys: 'tls' | 'http';
  readonly tls: 'off' | 'auto';
  /** Absolute paths of PEM files; both or neither. */
  readonly tlsCert: string | null;
  readonly tlsKey: string | null;
  /** Absolute path of the file seal. */
  readonly seal: string;
  /** The Regions to serve. An empty list means all. */
  readonly regions: readonly Region[];
  readonly logLevel: Level;
  /** Bytes. */
  readonly journalSegmentSize: number;
  /** Bytes a day, for each budget of an account (platform/api/journal-budget.ts). */
  readonly journalBudget: number;
  /** 0: events are kept for ever. */
  readonly journalRetentionDays: number;
  /** 0: the domain key is only rotated manually. */
  readonly domainKeyRotationDays: number;
  /** 0: unfinished multipart uploads are kept. */
  readonly abandonedUploadDays: number;
  /** The limit on unsigned requests per second to each account's public buckets. 0 refuses them all. */
  readonly anonymousRequests: number;
  readonly jsonValues: number;
  /** 0: the content of deleted S3 objects is removed at once. */
  readonly removedObjectDays: number;
  /** Seconds. */
  readonly drainTimeout: number;
  readonly maxConnections: number;
  readonly maxConnectionsPerAddress: number;
  /** The addresses and networks of proxies whose forwarding headers are trusted. */
  readonly trustedProxies: readonly string[];
  /** Customer managed KMS keys that an account may have in a Region. */
  readonly keyQuota: number;
  /** Whether AWS's per-second request quotas are enforced. */
  readonly requestQuotas: 'off' | 'aws';
  /** Absolute path of certificates in PEM; null: AWS's. */
  readonly attestationRoots: string | null;
  /** OpenID Connect issuers whose tokens AssumeRoleWithWebIdentity accepts. */
  readonly webIdentityIssuers: readonly string[];
  /** The first two octets of the addresses that HSMs listen on. */
  readonly hsmNetwork: string;
  readonly hsmPort: number;
  /** The address of `lockholm hsm-host`; null if the HSMs are on this machine. */
  readonly hsmHost: ListenAddress | null;
  /** Absolute path of a copy of the host's pre-shared key. */
  readonly hsmHostKey: string;
  readonly facts: readonly DeclaredFact[];
}
