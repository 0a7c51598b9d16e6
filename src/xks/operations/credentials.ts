/**
 * The operations that create and delete the credentials of an XKS (external key store) proxy. A proxy can
 * have two credentials, so that one can replace the other without downtime.
 */

import { checkKeyCreator } from '@lockholm/platform/auth/people';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import { credentialTable, newCredential } from '../credentials.ts';
import { exposureTarget } from '../exposure.ts';
import { limitExceeded, limits, notFound, proxyResource, proxyTable, uriPathOf } from '../proxies.ts';
import { operation } from '../xks.ts';

export const createProxyCredential = operation('CreateProxyCredential', {
  async on(input, call, xks, action) {
    const at = { account: call.account, region: call.region, name: input.Name };
    // The commit must be based on the same row whose keys were authorized, so the row MUST be read only once.
    const proxy = await proxyResource.find(xks.rows, at);
    const keys = await Array.fromAsync(proxy?.value.keys ?? [], ({ keyId }) => xks.kms.keys.get(at, keyId));
    return {
      resolved: () => proxyResource.require(proxy, at.name),
      targets: [
        { action, resource: proxyResource.arn(at, at.name), account: at.account },
        ...keys.flatMap((key) => (key === undefined ? [] : exposureTarget(key.value, call, xks.kms))),
      ],
    };
  },
  accepts: 'all',
  audit: ['Name'],
  readOnly: false,
  async run(_input, call, proxy, { rows, engine }) {
    const { value } = proxy;
    // Refuse a caller whose credentials derive from an offboarded SSO user. The commit checks this again.
    const creator = await checkKeyCreator(rows, call.caller);
    if (value.credentials.length >= limits.credentials)
      throw limitExceeded(`A proxy has at most ${limits.credentials} credentials. Revoke the unused one.`);
    const { accessKeyId, secret, change } = await newCredential(engine, value, call.caller);
    const credentials = [...value.credentials, { accessKeyId, created: call.time }];
    call.record.responseElements = { accessKeyId };
    await call.commit(joinChanges(proxyTable.update(proxy, { ...value, credentials }), change, creator));
    return { UriPath: uriPathOf(value), AccessKeyId: accessKeyId, RawSecretAccessKey: secret };
  },
});

export const deleteProxyCredential = operation('DeleteProxyCredential', {
  on: existing(proxyResource, 'Name'),
  accepts: 'all',
  audit: ['Name', 'AccessKeyId'],
  readOnly: false,
  async run({ AccessKeyId }, call, proxy, { rows }) {
    const { value } = proxy;
    const credentials = value.credentials.filter(({ accessKeyId }) => accessKeyId !== AccessKeyId);
    const row =
      credentials.length < value.credentials.length && (await rows.get(credentialTable, AccessKeyId));
    if (!row) throw notFound(`The proxy ${value.name} has no such credential.`);
    await call.commit(
      joinChanges(proxyTable.update(proxy, { ...value, credentials }), credentialTable.delete(row)),
    );
  },
});
