/**
 * Maintains this node's connections to the HSM machines that tenants have added. The connections follow the
 * machines' rows and the operator's allow-list of networks.
 */

import { isDeepStrictEqual } from 'node:util';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import { HostClient } from '@lockholm/keys/hsm-host/client';
import { remoteHsmClient } from '@lockholm/keys/hsm-host/remote-client';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { settingTable } from '@lockholm/platform/database/table';
import type { Platform } from '@lockholm/platform/service/platform';
import {
  bindingOf,
  isAllowedAddress,
  LOST_HOSTS,
  notAllowed,
  type TenantMachine,
  tenantMachineTable,
} from '../model/machine.ts';

type Parts = Pick<Platform, 'rows' | 'engine' | 'hsmHost' | 'live' | 'log'>;

/**
 * The advice for every connection failure. It never varies, so that a tenant cannot scan ports in the allowed
 * networks.
 */
const ADVICE =
  'check that its service runs (lockholm doctor there), and that the port is open to the server. After a restore of the server, restart it';

/** Creates, replaces and removes one client for each machine that a tenant has added. */
export class MachineConnections {
  readonly #parts: Parts;
  readonly #loads = new TaskQueue();
  /**
   * Keyed by row id. `terms` has the machine's address and zones, and whether it is allowed. If any of these
   * changes, the client is replaced.
   */
  readonly #known = new Map<string, { readonly terms: unknown; readonly client: HostClient }>();
  /** The allow-list of the last complete load. Undefined if a load has failed since. */
  #applied: readonly string[] | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns the client of the machine with this row id. */
  clientOf(id: string): HostClient | undefined {
    return this.#known.get(id)?.client;
  }

  /** Loads all machines if the allow-list has changed, or if a load has failed. */
  async refresh(): Promise<void> {
    if (!isDeepStrictEqual(this.#applied, this.#parts.live.current.hsmAllowList)) await this.load();
  }

  /** Applies the rows whose ids begin with `prefix`. Never rejects: `refresh` retries. */
  load(prefix = ''): Promise<void> {
    return this.#loads.run(async () => {
      const { rows, live, log, hsmHost } = this.#parts;
      const allowList = live.current.hsmAllowList;
      try {
        // The machines to disconnect. Each machine that is still in use is removed from this set below.
        const gone = new Set(this.#known.keys().filter((id) => id.startsWith(prefix)));
        let isComplete = true;
        for await (const { id, value } of scanAllPastDamage(rows, tenantMachineTable, prefix)) {
          // A machine whose row is damaged may have been marked as lost, so it is not used until the repair.
          isComplete &&= value !== undefined;
          if (value === undefined) continue;
          // Clear an earlier mark, because a machine can be removed and added
          // again.
          if (value.markedLost === undefined) hsmHost.markedLost.delete(value.id);
          else hsmHost.markedLost.add(value.id);
          if (value.markedLost !== undefined) continue;
          gone.delete(id);
          this.#put(id, value, isAllowedAddress(value.host, allowList));
        }
        for (const id of gone) this.#remove(id);
        // The operator's hosts that were marked as lost are recorded as settings.
        for await (const { id } of scanAllPastDamage(rows, settingTable, LOST_HOSTS))
          hsmHost.markedLost.add(id.slice(LOST_HOSTS.length));
        if (!isComplete) this.#applied = undefined;
        else if (prefix === '') this.#applied = allowList;
      } catch (error) {
        this.#applied = undefined;
        log.warn('hsm-machines-not-loaded', { error });
      }
    });
  }

  #put(rowId: string, { id, account, host, port, zones }: TenantMachine, isAllowed: boolean): void {
    const terms = { host, port, zones, isAllowed };
    if (isDeepStrictEqual(this.#known.get(rowId)?.terms, terms)) return;
    this.#remove(rowId);
    const use = { account, zones: zones.length > 0 ? zones : undefined, added: { id, port } };
    const remote = {
      address: { host, port },
      name: id,
      advice: ADVICE,
      readKey: () => retryConflicts(() => this.#prepareConnection(rowId)),
      warn: (event: string, facts: object) => this.#parts.log.warn(event, { ...facts, account }),
    };
    // A machine outside the allow-list gets a client that never connects. Without a client, the account's
    // next HSM would silently go to a machine of the operator.
    const client = isAllowed
      ? remoteHsmClient(remote, use)
      : new HostClient({ ...use, machine: host, requestPair: () => undefined });
    if (!isAllowed) client.problem = notAllowed(host);
    this.#known.set(rowId, { terms, client });
    this.#parts.hsmHost.add(client);
  }

  #remove(id: string): void {
    const client = this.clientOf(id);
    this.#known.delete(id);
    if (client !== undefined) this.#parts.hsmHost.remove(client);
  }

  /**
   * Returns the machine's pre-shared key. If the machine has this node's own address, that fact is first
   * recorded for the custody report, because no other node can detect it.
   */
  async #prepareConnection(id: string): Promise<Buffer> {
    const { rows, engine, hsmHost } = this.#parts;
    const stored = await rows.get(tenantMachineTable, id);
    if (stored === undefined) throw new Error('it was removed');
    const { value } = stored;
    if (!value.wasOnServer && hsmHost.isServerAddress(value.host))
      await rows.commit(tenantMachineTable.update(stored, { ...value, wasOnServer: true }));
    const { password } = await engine.call('openStoreCredential', {
      binding: encodeBinding(bindingOf(value)),
      token: Buffer.from(value.token, 'base64'),
    });
    return Buffer.from(password, 'hex');
  }
}
