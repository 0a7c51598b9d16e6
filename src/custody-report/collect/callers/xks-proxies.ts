/**
 * Describes the access of a cloud provider that uses this server as its external key store, through an XKS
 * proxy. The provider never has the key, and can decrypt only the proxy's own ciphertexts. So it affects the
 * custody answers about a key, but not those about objects and volumes under that key.
 */

import { keyArn } from '@lockholm/base/ids';
import { arnOf, fixedKeyValues, type KeyRecord } from '@lockholm/kms';
import { type Delivery, UNKNOWN_HOLDER, xksTopic } from '@lockholm/platform/audit/views/deliveries';
import { proxyCallers } from '@lockholm/platform/auth/caller-sets';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { listProxies, type ProxyRecord, proxyArn } from '@lockholm/xks';
import type { Credentials, Sources } from '../../sources/index.ts';
import type { Note } from '../shared/notes.ts';
import type { Question } from '../shared/question.ts';
import type { AccessStep, RemovedPermits } from './access-path.ts';
import type { Gate } from './gates.ts';
import { Steps } from './steps.ts';

/**
 * Matches the `xks:` condition keys. The caller chooses their values, so conditions on these keys do not
 * restrict the caller.
 */
const CLAIM = /\bxks:[a-z]/i;

/** The XKS proxies of all visible accounts, read once for a page of the report. */
export class XksProxies {
  readonly #all: readonly ProxyRecord[];
  /** The proxies, by the ARN of a key that they expose. */
  readonly #byKey = new Map<string, Set<ProxyRecord>>();

  private constructor(all: readonly ProxyRecord[]) {
    this.#all = all;
    for (const proxy of all)
      for (const { keyId } of proxy.keys) this.#byKey.getOrInsert(keyArn(proxy, keyId), new Set()).add(proxy);
  }

  static async open(rows: Rows): Promise<XksProxies> {
    return new XksProxies(await listProxies(rows));
  }

  get credentials(): readonly Credentials[] {
    return this.#all.flatMap(({ account, credentials }) => credentials.map((each) => ({ ...each, account })));
  }

  isIn(account: string): boolean {
    return this.#all.some((proxy) => proxy.account === account);
  }

  /**
   * Returns a description of the access (a "step") of each proxy that can decrypt with the key now, with
   * unconditional access first. The permissions in `cuts` are treated as removed. The list is empty for a
   * disabled key, because a provider cannot enable the key.
   */
  steps(key: KeyRecord, cuts: RemovedPermits): readonly AccessStep[] {
    if (key.state !== 'Enabled') return [];
    const resource = arnOf(key);
    const attempts = [{ action: 'kms:Decrypt', effect: 'reads', resource }] as const;
    const { account, policy } = key;
    const gate: Gate = { kind: 'key', arn: resource, account, attempts, policy, keys: fixedKeyValues(key) };
    const finder = new Steps(cuts);
    const steps = [...(this.#byKey.get(resource) ?? [])].flatMap((proxy) => {
      const decrypts = proxy.keys.some(({ keyId, usage }) => keyId === key.id && usage.includes('DECRYPT'));
      if (!decrypts || proxy.credentials.length === 0) return [];
      const arn = proxyArn(proxy);
      const node = {
        kind: 'entity',
        id: arn,
        name: arn,
        account: undefined,
        callers: proxyCallers(arn),
      } as const;
      const step = finder.find(node, gate);
      const conditions = step?.conditions.filter((each) => !CLAIM.test(each)) ?? [];
      return step === undefined ? [] : { ...step, conditions, isCertain: conditions.length === 0 };
    });
    return steps.sort((a, b) => Number(b.isCertain) - Number(a.isCertain));
  }

  /**
   * Returns the uses of a key through proxies, from the audit log. `creators` are the callers that received a
   * credential of those proxies, or of the proxies that expose the key now.
   */
  async history(
    { deliveries }: Sources,
    arn: string,
  ): Promise<Record<'uses' | 'creators', readonly Delivery[]>> {
    const uses = await deliveries(xksTopic(arn));
    const present = Array.from(this.#byKey.get(arn) ?? [], proxyArn);
    const proxies = new Set([...present, ...uses.map(({ holder }) => holder)]);
    // If the proxy of a use is unknown, so is the creator of its credential.
    const creatorsOf = (proxy: string) =>
      proxy === UNKNOWN_HOLDER ? uses.filter(({ holder }) => holder === proxy) : deliveries(proxy);
    return { uses, creators: (await Array.fromAsync(proxies, creatorsOf)).flat() };
  }

  /** Returns notes on what the provider has and can do. */
  async notes({ deliveries }: Sources, { subject }: Question): Promise<readonly Note[]> {
    if (!('key' in subject)) return [];
    const arn = subject.key;
    const present = Array.from(this.#byKey.get(arn) ?? [], proxyArn);
    const uses = (await deliveries(xksTopic(arn))).filter(({ last }) => Number.isFinite(last));
    const first = uses.reduce((time, use) => Math.min(time, use.first), Infinity);
    const last = uses.reduce((time, use) => Math.max(time, use.last), 0);
    const notes: Note[] = [];
    if (present.length > 0) notes.push({ kind: 'xks-key', arn, proxies: present });
    if (uses.length > 0) notes.push({ kind: 'xks-use', arn, first, last });
    return notes;
  }
}
