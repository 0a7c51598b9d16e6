/**
 * Gives other parts of the server (custom key stores, operator commands, the custody report) a read-only view
 * of the HSM clusters.
 */

import type { Cluster } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { AccountRegion, KeyId } from '@lockholm/base/ids';
import type { TcpAddress } from '@lockholm/base/net/address';
import {
  type Certification,
  certificateFingerprint,
  identityFingerprint,
  parseCertificate,
} from '@lockholm/keys/hsm/protocol/chain';
import type { HsmState, Mode } from '@lockholm/keys/hsm/protocol/values';
import type { CloudHsm } from '../dependencies.ts';
import { findReverted, revertedAdvice } from '../images/reverts.ts';
import { certificationOf, firstKeyOf, hasExpired } from '../lifecycle/certificates.ts';
import { clusterState, isServing } from '../lifecycle/describe.ts';
import { isDead } from '../lifecycle/hsm-problem.ts';
import { compareHsms, hasRecoverableKeys, recoverableKeysAdvice } from '../lifecycle/missing-keys.ts';
import { addressOf } from '../machines/addresses.ts';
import type { ClusterRecord, HsmRecord } from '../model/cluster.ts';
import { isAllowedAddress, isTenantMachine, notAllowed } from '../model/machine.ts';
import { tenantHostsOf } from '../model/tenant-hosts.ts';

export interface HsmEntry {
  readonly id: string;
  readonly zone: string;
  /** The TCP address. TLS terminates inside the HSM (keys/hsm/client/connection.ts). */
  readonly address: TcpAddress;
  /** If set, the reason why the server must not connect to that address. */
  readonly refusal?: string;
  /** Undefined while the state is not known. */
  readonly state: HsmState | undefined;
  /** Whether the HSM is ACTIVE and can be used now. */
  readonly serves: boolean;
  /** Whether its files are altered, missing or erased. */
  readonly isDead: boolean;
  /** SHA-256 of the public key, hexadecimal; empty while it is not known. */
  readonly identity: string;
  /**
   * The fingerprint of the cluster's signing key, which must have issued the HSM's certificate. Undefined
   * while unknown.
   */
  readonly clusterKey?: string | undefined;
  /** The certificates that the HSM must present; undefined before the cluster is initialized. */
  readonly certification?: Certification | undefined;
  readonly isExpired: boolean;
  /** Milliseconds since the epoch. */
  readonly created: number;
}

export interface ClusterEntry extends AccountRegion {
  readonly id: string;
  readonly state: NonNullable<Cluster['State']>;
  /** Whether the HSMs are unlocked manually or automatically. */
  readonly start: Mode;
  /** PEM of the customer's present CA; undefined before the cluster is initialized. */
  readonly trustAnchor: string | undefined;
  /**
   * The original certificate in PEM. `clusterCertificateFingerprint` is its SHA-256, and `firstKey` is the
   * SHA-256 of its key. Clusters that were restored from backups share all three with their source.
   */
  readonly clusterCertificate: string | undefined;
  readonly clusterCertificateFingerprint: string | undefined;
  /** Whether a hardware HSM holds the cluster's keys. */
  readonly hasDevice?: boolean;
  readonly firstKey: string | undefined;
  /** The id of the original cluster, which differs from `id` if this one was restored from a backup. */
  readonly family: string;
  readonly hsms: readonly HsmEntry[];
  /** The addresses of the owner's machines that run the HSMs. */
  readonly tenantHosts: readonly string[];
  /** The ids of deleted HSMs that are not erased yet, because their machine cannot be reached. */
  readonly lost: readonly string[];
}

/**
 * A read-only view of the clusters that are not deleted, combining their rows with the live status of their
 * HSMs.
 */
export class ClusterDirectory {
  readonly #parts: CloudHsm;
  constructor(parts: CloudHsm) {
    this.#parts = parts;
  }

  /** Returns the cluster, or undefined if it is deleted or does not exist in this account and Region. */
  async find(accountRegion: AccountRegion, id: string): Promise<ClusterEntry | undefined> {
    const found = await this.#parts.clusters.get(accountRegion, id);
    return found === undefined || found.value.state === 'DELETED' ? undefined : this.#entry(found.value);
  }

  /** Returns the KMS keys that the cluster's unlocked HSMs lack. */
  async findMissingKeys(accountRegion: AccountRegion, id: string): Promise<readonly KeyId[]> {
    const found = await this.#parts.clusters.get(accountRegion, id);
    if (!found?.value.hsms.length) return [];
    return (await compareHsms(found.value, this.#parts)).missing.map((key) => key.id);
  }

  /** Returns why a key store must not create a key in the cluster, and what to do. */
  async whyNoNewKeys(accountRegion: AccountRegion, id: string): Promise<string | undefined> {
    const cluster = (await this.#parts.clusters.get(accountRegion, id))?.value;
    if (cluster === undefined) return undefined;
    if ((await findReverted(cluster, this.#parts)).size > 0) return revertedAdvice(cluster);
    return (await hasRecoverableKeys(cluster, this.#parts)) ? recoverableKeysAdvice(cluster) : undefined;
  }

  /** Waits until the server's backup has the cluster's key with this handle. */
  async awaitBackup(accountRegion: AccountRegion, id: string, handle: string): Promise<void> {
    const found = await this.#parts.clusters.get(accountRegion, id);
    if (found !== undefined) await this.#parts.images.awaitKey(found.value, handle);
  }

  async all(accountRegion: AccountRegion): Promise<readonly ClusterEntry[]> {
    return (await this.#parts.clusters.present(accountRegion)).map(({ value }) => this.#entry(value));
  }

  /**
   * Returns the clusters of all accounts and Regions, for commands that have only a cluster id. Skips damaged
   * rows.
   */
  async everywhere(): Promise<readonly ClusterEntry[]> {
    const found = await Array.fromAsync(this.#parts.clusters.intact());
    return found.filter(({ value }) => value.state !== 'DELETED').map(({ value }) => this.#entry(value));
  }

  #entry(cluster: ClusterRecord): ClusterEntry {
    const { account, region, id, start, family, hsms } = cluster;
    const initialized = cluster.state !== 'INITIALIZE_IN_PROGRESS' ? cluster.initialization : undefined;
    const certificate = initialized?.clusterCertificate;
    return {
      account,
      region,
      id,
      state: clusterState(cluster, this.#parts.host).State,
      start,
      trustAnchor: initialized && certificationOf(initialized).trustAnchor,
      clusterCertificate: certificate,
      hasDevice: cluster.device !== undefined,
      clusterCertificateFingerprint: certificate && certificateFingerprint(parseCertificate(certificate)),
      get firstKey() {
        return initialized && firstKeyOf(initialized);
      },
      family,
      hsms: hsms.map((hsm) => this.#hsm(cluster, hsm)),
      tenantHosts: tenantHostsOf(cluster),
      lost: cluster.lost?.map((hsm) => hsm.id) ?? [],
    };
  }

  #hsm(cluster: ClusterRecord, hsm: HsmRecord): HsmEntry {
    const { host } = this.#parts;
    const identity = host.status(hsm.id)?.identity ?? Buffer.alloc(0);
    const address = addressOf(cluster, hsm, this.#parts);
    const isForbidden =
      isTenantMachine(hsm.machine) && !isAllowedAddress(address.host, this.#parts.allowList());
    return {
      id: hsm.id,
      zone: hsm.zone,
      address,
      ...(isForbidden && { refusal: notAllowed(address.host) }),
      state: host.state(hsm.id),
      serves: isServing(cluster, hsm, host),
      isDead: isDead(cluster, hsm, host),
      certification: cluster.initialization && certificationOf(cluster.initialization),
      isExpired: hasExpired(cluster),
      identity: identity.length === 0 ? '' : identityFingerprint(identity),
      clusterKey: cluster.clusterKeys?.[0] ?? cluster.initialization?.activationKey,
      created: hsm.created,
    };
  }
}
