import { allow, arnOf, type Row, row } from '../row.ts';
import type { Site } from '../site.ts';

/** Creates an XKS proxy, and adds these KMS keys to it. */
export async function newProxy(site: Site, ...keys: readonly string[]) {
  const Name = site.newName();
  await site.must('xks:CreateProxy', { Name });
  for (const KeyId of keys) await site.must('xks:PutExternalKey', { Name, KeyName: site.newName(), KeyId });
  return { Name, arn: arnOf('xks', `proxy/${Name}`) };
}

export const xksRows: readonly Row[] = [
  row('xks:PutExternalKey', 'on the proxy and the key', async (site) => {
    const [{ Name, arn }, KeyId] = [await newProxy(site), await site.newKey()];
    return {
      needs: [allow('xks:PutExternalKey', arn), allow('kms:PutKeyPolicy', KeyId)],
      send: ({ call }) => call('xks:PutExternalKey', { Name, KeyName: 'a', KeyId }),
    };
  }),
  row('xks:CreateProxyCredential', 'on the proxy and each of its keys', async (site) => {
    const keys = [await site.newKey(), await site.newKey()];
    const { Name, arn } = await newProxy(site, ...keys);
    return {
      needs: [allow('xks:CreateProxyCredential', arn), ...keys.map((key) => allow('kms:PutKeyPolicy', key))],
      send: ({ call }) => call('xks:CreateProxyCredential', { Name }),
    };
  }),
];
