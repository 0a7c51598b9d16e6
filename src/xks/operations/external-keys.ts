/** The operations that add a KMS key to an XKS (external key store) proxy and remove it again. */

import { usageValues } from '@lockholm/base/aws/shapes/xks';
import { validationError } from '@lockholm/base/errors';
import { type KeyRecord, parseKeyName } from '@lockholm/kms';
import { existing } from '@lockholm/platform/service/resolvers';
import { exposureTarget } from '../exposure.ts';
import { conflict, limitExceeded, limits, notFound, proxyResource, proxyTable } from '../proxies.ts';
import { operation } from '../xks.ts';
import { describe } from './proxies.ts';

/**
 * The origins of the keys that a proxy can use. The ciphertext format needs the material to be in an engine
 * or an HSM.
 */
const ORIGINS: readonly KeyRecord['origin'][] = ['AWS_KMS', 'EXTERNAL', 'AWS_CLOUDHSM'];

const onProxy = existing(proxyResource, 'Name');

export const putExternalKey = operation('PutExternalKey', {
  async on(input, call, xks, action) {
    const proxy = await onProxy(input, call, xks, action);
    const name = parseKeyName(input.KeyId, call, 'any');
    const key = name.accountRegion.account === call.account ? await xks.kms.keys.find(name) : undefined;
    return {
      resolved() {
        if (key === undefined) throw notFound(`This account and Region have no key ${input.KeyId}.`);
        return { proxy: proxy.resolved(), key: key.value };
      },
      targets: [...proxy.targets, ...(key ? [exposureTarget(key.value, call, xks.kms)] : [])],
    };
  },
  accepts: 'all',
  audit: ['Name', 'KeyName', 'KeyId', 'Usage'],
  readOnly: false,
  async run({ KeyName: name, Usage = usageValues }, call, { proxy, key }, xks) {
    if (key.keySpec !== 'SYMMETRIC_DEFAULT' || key.manager !== 'CUSTOMER' || !ORIGINS.includes(key.origin))
      throw validationError(
        'An external key must be a customer managed SYMMETRIC_DEFAULT key whose material is in this server or its HSMs.',
      );
    const { value } = proxy;
    // Refuse to give an existing name to another key, because the ciphertexts that AWS has stored would no
    // longer decrypt.
    if (value.keys.some((each) => each.name === name && each.keyId !== key.id))
      throw conflict(`${name} is the name of another key in the proxy ${value.name}.`);
    const others = value.keys.filter((each) => each.name !== name);
    if (others.length >= limits.keys) throw limitExceeded(`A proxy has at most ${limits.keys} keys.`);
    const usage = usageValues.filter((each) => Usage.includes(each));
    const changed = { ...value, keys: [...others, { name, keyId: key.id, usage }] };
    const answer = { Proxy: await describe(changed, xks) };
    await call.commit(proxyTable.update(proxy, changed));
    return answer;
  },
});

export const deleteExternalKey = operation('DeleteExternalKey', {
  on: onProxy,
  accepts: 'all',
  audit: ['Name', 'KeyName'],
  readOnly: false,
  async run({ KeyName }, call, proxy) {
    const { value } = proxy;
    const keys = value.keys.filter(({ name }) => name !== KeyName);
    if (keys.length === value.keys.length) throw notFound(`The proxy ${value.name} has no key ${KeyName}.`);
    await call.commit(proxyTable.update(proxy, { ...value, keys }));
  },
});
