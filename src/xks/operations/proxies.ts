/** The operations that create, describe, list and delete XKS (external key store) proxies. */

import type { XksProxy } from '@lockholm/base/aws/shapes/xks';
import { keyArn } from '@lockholm/base/ids';
import { joinChanges } from '@lockholm/platform/database/table';
import { created, existing, noResource } from '@lockholm/platform/service/resolvers';
import { credentialTable } from '../credentials.ts';
import {
  conflict,
  limitExceeded,
  limits,
  listProxies as list,
  type ProxyRecord,
  proxyArn,
  proxyResource,
  proxyTable,
  uriPathOf,
} from '../proxies.ts';
import { operation, type Xks } from '../xks.ts';

export const describe = async (proxy: ProxyRecord, { endpoint, audit }: Xks): Promise<XksProxy> => ({
  Name: proxy.name,
  Arn: proxyArn(proxy),
  UriEndpoint: endpoint,
  UriPath: uriPathOf(proxy),
  CreationDate: proxy.created,
  Keys: proxy.keys.map(({ name, keyId, usage }) => ({
    KeyName: name,
    KeyArn: keyArn(proxy, keyId),
    Usage: usage,
  })),
  Credentials: await Array.fromAsync(proxy.credentials, async ({ accessKeyId, created }) => ({
    AccessKeyId: accessKeyId,
    CreationDate: created,
    LastUsedDate: (await audit.accessKeyUse(accessKeyId, created))?.time,
  })),
});

export const createProxy = operation('CreateProxy', {
  on: created(proxyResource, 'Name'),
  accepts: 'all',
  audit: ['Name'],
  readOnly: false,
  async run(_input, call, { id, name, found }, xks) {
    if (found) throw conflict(`The proxy ${name} exists.`);
    if ((await list(xks.rows, call)).length >= limits.proxies)
      throw limitExceeded(`An account has at most ${limits.proxies} proxies in a Region.`);
    const { account, region, time } = call;
    const proxy = { account, region, name, created: time, keys: [], credentials: [] };
    const answer = { Proxy: await describe(proxy, xks) };
    await call.commit(proxyTable.insert(id, proxy));
    return answer;
  },
});

export const describeProxy = operation('DescribeProxy', {
  on: existing(proxyResource, 'Name'),
  accepts: 'all',
  audit: ['Name'],
  readOnly: true,
  run: async (_input, _call, { value }, xks) => ({ Proxy: await describe(value, xks) }),
});

export const listProxies = operation('ListProxies', {
  on: noResource,
  accepts: 'all',
  audit: [],
  readOnly: true,
  run: async (_input, call, _found, xks) => ({
    Proxies: await Array.fromAsync(await list(xks.rows, call), (proxy) => describe(proxy, xks)),
  }),
});

export const deleteProxy = operation('DeleteProxy', {
  on: existing(proxyResource, 'Name'),
  accepts: 'all',
  audit: ['Name'],
  readOnly: false,
  async run(_input, call, proxy, { rows }) {
    const { name, keys, credentials } = proxy.value;
    if (keys.length > 0) throw conflict(`The proxy ${name} has keys. Remove them first.`);
    const found = await Array.fromAsync(credentials, (each) => rows.get(credentialTable, each.accessKeyId));
    // Skip a missing credential. It was deleted in a commit that also changed the proxy, so this commit will
    // conflict and be retried.
    const deletions = found.flatMap((row) => (row === undefined ? [] : credentialTable.delete(row)));
    await call.commit(joinChanges(proxyTable.delete(proxy), deletions));
  },
});
